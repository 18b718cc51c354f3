/** The token of this tab. The browser forgets it with the tab; a password manager fills it in again. */
import { signal } from '@preact/signals';

const keyOf = (cluster: string) => `holdfast:${cluster}`;

/** Incremented on login and logout, to trigger a render. */
const changes = signal(0);

/** The cluster whose session has ended because the coordinator rejected its token. */
export const rejectedIn = signal<string | undefined>(undefined);

export function tokenOf(cluster: string): string | undefined {
  changes.value;
  return sessionStorage.getItem(keyOf(cluster)) ?? undefined;
}

export function logIn(cluster: string, token: string): void {
  sessionStorage.setItem(keyOf(cluster), token);
  rejectedIn.value = undefined;
  changes.value += 1;
}

export function logOut(cluster: string): void {
  sessionStorage.removeItem(keyOf(cluster));
  changes.value += 1;
}
