/** The switches of the simulated machines, above the dashboard, which is logged in before it starts. */
/// <reference types="vite/client" />
import { signal } from '@preact/signals';
import { render } from 'preact';
import { logIn, tokenOf } from '../../worker/dashboard/coordinator/session.ts';
import './style.css';
import type { Switch, Switched } from './switch.ts';

const switches = signal<readonly Switch[]>([]);
const turn = (switched: Switched) => import.meta.hot?.send('playground:switch', switched);

const Switches = () => (
  <>
    <b>Playground</b>
    {switches.value.map((one) => (
      <fieldset key={one.name}>
        <legend>{one.name}</legend>
        {(['power', 'cable'] as const).map((what) =>
          one[what] === undefined ? null : (
            <label key={what}>
              <input
                type="checkbox"
                checked={one[what]}
                onChange={({ currentTarget: { checked: on } }) => turn({ name: one.name, what, on })}
              />
              {what}
            </label>
          ),
        )}
      </fieldset>
    ))}
    <span class="soft">Switch something off, and watch.</span>
  </>
);

const { cluster = '', token = '' } = document.querySelector<HTMLElement>('meta[name=playground]')?.dataset ?? {};
// somebody may have logged in with another token of this cluster
if (tokenOf(cluster) === undefined || sessionStorage.getItem('playground') !== token) logIn(cluster, token);
sessionStorage.setItem('playground', token);
if (location.hash.length < 2) location.replace(`#/${cluster}`);

const strip = document.createElement('aside');
strip.id = 'playground';
strip.ariaLabel = 'Switches of the simulated machines';
document.body.prepend(strip);
render(<Switches />, strip);
import.meta.hot?.on('playground:switches', (now: readonly Switch[]) => {
  switches.value = now;
});
import.meta.hot?.send('playground:query');
