/** A modal form. It submits once, and stays open with the error if the request fails. */
import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { errorText } from '../coordinator/call.ts';
import { silence } from '../coordinator/live.ts';
import { Button } from './elements.tsx';

/** Field values by name. */
export type Form = Readonly<Partial<Record<string, string>>>;

interface Props {
  readonly title: string;
  /** The label of the submit button. Omit it for a read-only dialog. */
  readonly go?: string | undefined;
  readonly isDangerous?: boolean | undefined;
  /** False disables the submit button. */
  readonly isReady?: boolean | undefined;
  readonly onFill?: (form: Form) => void;
  /** @returns true to keep the dialog open, to show a result. */
  readonly onSend?: () => Promise<boolean | undefined> | Promise<void>;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

export function FormDialog({ title, go, isDangerous, isReady = true, onFill, onSend, onClose, children }: Props) {
  const box = useRef<HTMLDialogElement>(null);
  const [{ isSent, problem }, setState] = useState<{ isSent?: boolean; problem?: string }>({});
  useEffect(() => {
    const dialog = box.current;
    dialog?.showModal();
    return () => dialog?.close();
  }, []);
  const closed = ({ currentTarget }: Event & { currentTarget: HTMLDialogElement }) => {
    // The close event is asynchronous, so another dialog may have replaced this one.
    if (currentTarget.isConnected) onClose();
  };
  const submit = async (event: Event & { currentTarget: HTMLFormElement }) => {
    event.preventDefault();
    if (isSent === true || onSend === undefined) return;
    setState({ isSent: true });
    try {
      if ((await onSend()) !== true) onClose();
    } catch (error) {
      setState({ problem: errorText(error) });
    }
  };
  return (
    <dialog ref={box} aria-labelledby="question" onClose={closed}>
      <form
        class="stack"
        onSubmit={(event) => void submit(event)}
        onInput={({ currentTarget }) => onFill?.(formOf(currentTarget))}
      >
        <h2 id="question">{title}</h2>
        {children}
        <p class="bad" role="alert">
          {problem}
        </p>
        <div class="row end">
          <Button onClick={onClose}>{go === undefined ? 'Close' : 'Dismiss'}</Button>
          {go === undefined ? null : (
            <button
              type="submit"
              class={isDangerous === true ? 'main danger' : 'main'}
              disabled={!isReady || isSent === true || silence.value !== undefined}
            >
              {go}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

const formOf = (form: HTMLFormElement): Form =>
  Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value)]));
