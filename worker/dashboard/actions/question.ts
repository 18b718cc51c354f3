/** What somebody can ask the cluster to do. Every question is answered in a dialog (dialog.tsx), which says what will happen. */
import { signal } from '@preact/signals';
import { type Role, roleReaches } from '../../../schemas/api/roles.ts';
import type { View } from '../view.ts';

export type Question =
  | { readonly kind: 'move'; readonly group: string; readonly to?: string }
  | { readonly kind: 'pause' | 'resume' | 'cleanup' | 'stop' | 'start' | 'restart'; readonly group: string }
  | { readonly kind: 'node' | 'drain' | 'ready' | 'maintenance' | 'confirm-dead'; readonly node: string }
  | { readonly kind: 'cancel'; readonly operation: string };

/** The question that is open. */
export const asked = signal<Question | undefined>(undefined);

/** May this token do it? A button that would be refused is not shown. */
export function mayAsk({ me }: View, question: Question): boolean {
  // it only shows the node
  if (question.kind === 'node') return true;
  return may(me, 'operator', 'group' in question ? question.group : null);
}

/** @param group null: it concerns the cluster, which a token limited to groups may not change. */
export function may(me: View['me'], role: Role, group: string | null = null): boolean {
  return roleReaches(me.role, role) && (me.groups === null || (group !== null && me.groups.includes(group)));
}
