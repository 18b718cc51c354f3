/** The token of this tab. The browser forgets it with the tab; a password manager fills it in again. */
import { signal } from '@preact/signals';

/** In place of a cluster's name: the overview of all clusters, and the scope of the administrator's token. */
export const OVERVIEW = '';
export const EVERY_CLUSTER = '*';

const keyOf = (cluster: string) => `holdfast:${cluster}`;

/** Incremented on login and logout, to trigger a render. */
const changes = signal(0);

/** The cluster whose session has ended because the coordinator rejected its token. */
export const rejectedIn = signal<string | undefined>(undefined);

export function tokenOf(cluster: string): string | undefined {
  changes.value;
  return sessionStorage.getItem(keyOf(cluster)) ?? sessionStorage.getItem(keyOf(EVERY_CLUSTER)) ?? undefined;
}

export function logIn(cluster: string, token: string): void {
  sessionStorage.setItem(keyOf(cluster), token);
  rejectedIn.value = undefined;
  changes.value += 1;
}

/** Forgets the token that the coordinator has rejected. */
export function dropToken(cluster: string, token: string): void {
  for (const key of [cluster, EVERY_CLUSTER].map(keyOf))
    if (sessionStorage.getItem(key) === token) sessionStorage.removeItem(key);
  rejectedIn.value = cluster;
  changes.value += 1;
}

/** Forgets every token of this tab. */
export function logOut(): void {
  for (const key of Object.keys(sessionStorage)) if (key.startsWith(keyOf(''))) sessionStorage.removeItem(key);
  changes.value += 1;
}
