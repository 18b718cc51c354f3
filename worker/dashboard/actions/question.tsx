/** The actions that the dashboard offers. Each is a question that the user confirms in a dialog (dialog.tsx). */
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { type Role, roleReaches } from '../../../schemas/api/roles.ts';
import { silence } from '../coordinator/live.ts';
import type { View } from '../view.ts';

export type Question =
  | { readonly kind: 'move' | 'pause' | 'resume' | 'cleanup' | 'stop' | 'start' | 'restart'; readonly group: string }
  | { readonly kind: 'node' | 'drain' | 'ready' | 'maintenance' | 'confirm-dead'; readonly node: string }
  | { readonly kind: 'cancel'; readonly operation: string };

/** The question that is open. */
export const asked = signal<Question | undefined>(undefined);

/** True if the token permits the action. Buttons for other actions are hidden. */
export function mayAsk({ me }: View, question: Question): boolean {
  // This dialog is read-only.
  if (question.kind === 'node') return true;
  return may(me, 'operator', 'group' in question ? question.group : null);
}

/** @param group null for a cluster-wide action, which a token limited to groups may not perform. */
export function may(me: View['me'], role: Role, group: string | null = null): boolean {
  return roleReaches(me.role, role) && (me.groups === null || (group !== null && me.groups.includes(group)));
}

interface AskProps {
  readonly view: View;
  readonly question: Question;
  readonly class?: string;
  readonly children: ComponentChildren;
}

/** A button that opens a question's dialog. Hidden if the token does not permit the action. */
export function Ask({ view, question, class: name, children }: AskProps) {
  if (!mayAsk(view, question)) return null;
  const open = () => {
    asked.value = question;
  };
  return (
    <button type="button" class={name} disabled={silence.value !== undefined} onClick={open}>
      {children}
    </button>
  );
}

/** The content of a question's dialog. */
export interface DialogContent {
  readonly title: string;
  /** The effect of the action, and its input fields. */
  readonly body: ComponentChildren;
  /** The equivalent command, with the values of the fields. */
  readonly command: string;
  /** The label of the submit button. Undefined in a read-only dialog. */
  readonly go?: string;
  readonly isDangerous?: boolean;
  /** Undefined while the action is not possible. */
  readonly request?: { readonly path: string; readonly body?: unknown } | undefined;
}
