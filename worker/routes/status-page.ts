/**
 * The dashboard's overview without JavaScript, for old phones, text browsers and slow links. A plain form takes the
 * token, and stores it in a cookie that only this page reads.
 */
import { getCookie } from 'hono/cookie';
import { html } from 'hono/html';
import { serialize } from 'hono/utils/cookie';
import { type RichText, spansOf } from '../../messages/spans.ts';
import { nameSchema } from '../../schemas/names.ts';
import { cellOf } from '../dashboard/text/cells.ts';
import { addressesOf, clock, day, span } from '../dashboard/text/format.ts';
import { headlineOf } from '../dashboard/text/headline.ts';
import { beganAt, storyText } from '../dashboard/text/incidents.ts';
import { readLogIn } from '../dashboard/text/log-in.ts';
import { needsOf } from '../dashboard/text/needs.ts';
import type { View } from '../dashboard/view.ts';
import { holderOf } from './authorise.ts';
import { readBytes } from './body.ts';
import { clusterOf, type Handlers, type RequestContext, urlOf } from './context.ts';
import { PAGE_POLICY } from './dashboard.ts';
import { ProblemException, unwrap } from './problem.ts';
import { count } from './rate.ts';

type Html = ReturnType<typeof html>;

const MAX_FORM_BYTES = 4_096;
const SHOWN_INCIDENTS = 3;

const cookieOf = (cluster: string) => `holdfast-${cluster}`;

export const statusPage = {
  'GET /status': async (c) => {
    const [known, ...more] = Object.keys(getCookie(c))
      .filter((name) => name.startsWith(cookieOf('')))
      .flatMap((name) => nameSchema.safeParse(name.slice(cookieOf('').length)).data ?? []);
    if (known === undefined || more.length > 0 || c.req.query('other') !== undefined) return await answer(c, form());
    return c.redirect(`status/${known}`, 303);
  },

  'POST /status': async (c) => {
    const text = new TextDecoder().decode(await readBytes(c.req.raw, MAX_FORM_BYTES));
    const { cluster, token, problem } = readLogIn(new URLSearchParams(text));
    if (problem !== undefined) return await answer(c, form(cluster, problem), 422);
    const isSecure = urlOf(c).protocol === 'https:' || c.req.header('x-forwarded-proto') === 'https';
    // Without a path, the cookie is scoped to the form's directory, so other sites behind a proxy do not get it.
    const options = { httpOnly: true, sameSite: 'Lax', secure: isSecure } as const;
    c.header('set-cookie', serialize(cookieOf(cluster), token, options));
    return c.redirect(`status/${encodeURIComponent(cluster)}`, 303);
  },

  'GET /status/:cluster': async (c) => {
    const cluster = nameSchema.safeParse(c.req.param('cluster')).data ?? '';
    const token = getCookie(c, cookieOf(cluster));
    if (token === undefined) return await answer(c, form(cluster, undefined, '../'), 401);
    try {
      const caller = await holderOf(c, token, true);
      count(c, caller.id);
      return await answer(c, shown(await viewOf(c, caller)));
    } catch (error) {
      if (!(error instanceof ProblemException) || !['unauthorized', 'cluster-unknown'].includes(error.refused.code))
        throw error;
      if (error.refused.code === 'cluster-unknown')
        return await answer(c, form(cluster, `There is no cluster ${cluster}.`, '../'), 404);
      const detail = `This token is not valid for cluster ${cluster}: unknown, expired or revoked.`;
      return await answer(c, form(cluster, detail, '../'), 401);
    }
  },
} satisfies Handlers;

async function answer(c: RequestContext, page: Html, status: 200 | 401 | 404 | 422 = 200): Promise<Response> {
  return await c.html(page, status, { 'content-security-policy': PAGE_POLICY });
}

async function viewOf(c: RequestContext, { name, role, groups }: Awaited<ReturnType<typeof holderOf>>): Promise<View> {
  const cluster = await clusterOf(c);
  const [status, operations, incidents] = await Promise.all([
    cluster.status(),
    cluster.operations(),
    cluster.incidents(),
  ]);
  const known = unwrap(status);
  return {
    status: known,
    operations: unwrap(operations),
    incidents: unwrap(incidents),
    failures: undefined,
    me: { schema: 'holdfast/me/v1', cluster: known.cluster, name, role, groups, expiresAt: null },
  };
}

/** @param base the relative path from this page to the coordinator's root. */
function page(title: string, base: string, content: Html): Html {
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title}</title>
<link rel="icon" type="image/svg+xml" href="${base}assets/icon.svg">
<link rel="stylesheet" href="${base}assets/index.css">
</head>
<body>${content}</body>
</html>`;
}

function form(cluster = '', problem = '', base = ''): Html {
  return page(
    'Log in · Holdfast',
    base,
    html`<main class="door"><form class="card stack" method="post" action="${base}status">
<h1>Log in</h1>
<label><span>Cluster</span><input name="cluster" value="${cluster}" autocomplete="username" autocapitalize="off" spellcheck="false" required></label>
<label><span>Token</span><input name="token" type="password" autocomplete="current-password" required></label>
${problem === '' ? '' : html`<p class="bad" role="alert">${problem}</p>`}
<div class="row"><button class="main">Log in</button><small>Forgotten when you close the browser.</small></div>
</form><p class="soft">This page works without JavaScript, and is read-only. <a href="${base || './'}">Full dashboard</a></p></main>`,
  );
}

const MARKS = { ok: '✓', warn: '!', bad: '✕', busy: '…', off: '○', pause: 'Ⅱ' } as const;

function shown(view: View): Html {
  const { status, incidents } = view;
  const { tone, title, text } = headlineOf(view);
  const nodes = Object.keys(status.nodes);
  const needs = needsOf(view);
  return page(
    `${MARKS[tone]} ${title} · ${status.cluster}`,
    '../',
    html`<header><b class="brand">${status.cluster}</b><span class="live">${clock(status.at)} UTC <a href="">Reload</a></span></header>
<main>
<section class="verdict"><span class="mark ${tone}">${MARKS[tone]}</span><h1>${title}</h1><p>${text}</p></section>
${
  needs.length === 0
    ? ''
    : html`<section aria-labelledby="needs"><h2 class="sr" id="needs">Needs attention</h2><ul class="needs">${needs.map(
        (need) =>
          html`<li class="${need.tone}"><div><h3>${MARKS[need.tone]} ${need.title}</h3>${need.lines.map(
            (line) => html`<p>${richHtml(line)}</p>`,
          )}${need.note.command === undefined ? '' : html`<p><code>${need.note.command}</code></p>`}</div></li>`,
      )}</ul></section>`
}
<section class="card" aria-labelledby="placement"><h2 id="placement">Placement</h2>
<table class="rows"><thead><tr><th scope="col">Group</th>${nodes.map((node) => html`<th scope="col">${node}</th>`)}</tr></thead>
<tbody>${Object.entries(status.groups).map(
      ([name, group]) =>
        html`<tr><th scope="row"><b>${name}</b><br>${unbroken(addressesOf(group))}</th>${nodes.map((node) => {
          const { style, word, detail } = cellOf(view, name, node);
          const label = style === 'has' ? html`<b>${word}</b>` : word;
          return html`<td>${style === 'none' ? '' : label}${detail === undefined ? '' : html`<br><small>${detail}</small>`}</td>`;
        })}</tr>`,
    )}</tbody></table></section>
${
  incidents.length === 0
    ? ''
    : html`<section class="card" aria-labelledby="lately"><h2 id="lately">Recent incidents</h2><ul class="stack">${incidents
        .slice(0, SHOWN_INCIDENTS)
        .map(
          (incident) =>
            html`<li>${storyText(incident)}<br><small>${day(beganAt(incident))} UTC, ${
              incident.outageMs === null ? 'not over yet' : `out for ${span(incident.outageMs)} at most`
            }</small></li>`,
        )}</ul></section>`
}
<p class="soft">This page works without JavaScript, and is read-only. <a href="../#/${encodeURIComponent(status.cluster)}">Full dashboard</a>, <a href="../status?other">another cluster</a></p>
</main>`,
  );
}

/** Prevents a line break inside an IPv4 address, which would make 192.0.2.10 read as 192.0.2.1. */
const unbroken = (address: string) => (/^[\d.]+$/.test(address) ? html`<span class="num">${address}</span>` : address);

const richHtml = (text: RichText) =>
  spansOf(text).map((part) => {
    if (typeof part === 'string') return part;
    return part.style === 'code' ? html`<code>${part.text}</code>` : html`<b>${part.text}</b>`;
  });
