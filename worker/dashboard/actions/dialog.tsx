/** The confirmation dialog of an action: its effect, and the equivalent command. */
import { useEffect, useState } from 'preact/hooks';
import { call } from '../coordinator/call.ts';
import { Command } from '../parts/elements.tsx';
import { type Form, FormDialog } from '../parts/form-dialog.tsx';
import type { View } from '../view.ts';
import { groupDialog } from './of-groups.tsx';
import { nodeDialog } from './of-nodes.tsx';
import { asked, type DialogContent, type Question } from './question.tsx';

function contentOf(question: Question, view: View, form: Form): DialogContent | undefined {
  if ('group' in question) return groupDialog(question, view, form);
  if ('node' in question) return nodeDialog(question, view, form);
  return {
    title: 'Cancel the operation?',
    go: 'Cancel operation',
    body: <p>Remaining steps are skipped. Completed steps are not undone.</p>,
    command: `holdfast op cancel ${question.operation}`,
    request: { path: `/operations/${question.operation}/cancel` },
  };
}

/** The open question, if there is one. */
export function Dialogs({ view }: { view: View }) {
  const question = asked.value;
  return question === undefined ? null : <Dialog key={JSON.stringify(question)} question={question} view={view} />;
}

const close = () => {
  asked.value = undefined;
};

function Dialog({ question, view }: { question: Question; view: View }) {
  const [form, fill] = useState<Form>({});
  const content = contentOf(question, view, form);
  useEffect(() => {
    // The group or node was removed while the dialog was open.
    if (content === undefined) close();
  });
  if (content === undefined) return null;
  const { body, command, request, ...labels } = content;
  const send = async () => {
    if (request !== undefined) await call(view.status.cluster, request.path, { body: request.body ?? {} });
  };
  return (
    <FormDialog {...labels} isReady={request !== undefined} onFill={fill} onSend={send} onClose={close}>
      {body}
      <Command text={command} />
    </FormDialog>
  );
}
