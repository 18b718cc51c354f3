import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { importPacemaker } from '../../index.ts';
import { facts, read, refused, uncovered } from '../testing/facts.ts';

const START = 'pcs cluster setup shop alice bob\npcs resource create a lsb:a\n';
/** `%` stands for the command that deletes the resource. */
const script = (text: string) => `${START}${text.replaceAll('%', 'pcs resource delete a')}\n`;
const reasons = (text: string) =>
  new Set(read(text).findings.flatMap(({ verdict, what }) => (verdict === 'not possible' ? what : [])));

test('a change that may not have reached the cluster is not applied, and has one reason', () => {
  for (const text of [
    'if [ "$1" = x ]; then\n%\n%\nfi',
    'if true; then :; elif true; then :; else %; fi',
    'if [[ -f a && ( -f b ) ]]\nthen %\nfi',
    'case $1 in\n-h|--help) echo;;\n(stop) %;;\nesac',
    'while read x; do %; done < list',
    'until true; do %; done',
    'select x in a; do %; done',
    'for x in $LIST; do %; done',
    'for x in /etc/*; do %; done',
    'for x; do %; done',
    'for ((i=0; i<$1; i++)); do %; done',
    'for x in 1; do [ -f x ] && continue; %; done',
    'for x in 1; do for y in 1; do break 2; done; %; done',
    'for x in 1; do [ -f x ] && echo || continue; %; done',
    'for x in 1; do cd $x || continue; %; done',
    'for R in b a; do break; done\npcs resource delete $R',
    '[ -f x ] && echo || exit 0\n%',
    '( [ -f x ] || exit 1; % )',
    'f() { :; }\n( f() { %; } )\nf',
    'f() { %; }\nunset -f f\nf',
    'if [ -f x ]; then pcs() { :; }; fi\n%',
    'f() { pcs resource delete $2; }\nf $OPTIONS a',
    'f() { set -e -- b; pcs resource delete $1; }\nf a',
    'R=a\necho $((R++))\npcs resource delete $R',
    'declare -u R\nR=a\npcs resource delete $R',
    `[ -f x ] && : \${R:=a}\npcs resource delete $R`,
    'f() { %; }',
    'function f\n{\n%\n}',
    'f () ( % )',
    'f() { %; }\ntest -f x && f',
    'f() { [ -f x ] || return 1; %; }\nf',
    'f() { %; }\ntrap f ERR',
    "trap '%' ERR",
    'true || %',
    '[ -f x ] &&\n  %',
    '[ -f x ] && echo && { %; }',
    '((x)) && %',
    'pcs resource config a && %',
    'pcs status | grep -q a && %',
    '! cd x && %',
    'systemctl is-active x && %',
    'exit\n%',
    'exit 1\n%',
    '[ -f x ] || exit 0\n%',
    'f() { exit; }\nf\n%',
    'exec sleep 1\n%',
    'eval "%"',
    'source more.sh',
    '. more.sh',
    'echo a | xargs pcs resource delete',
    'echo % | sh',
    "bash -c '%'",
    'ssh other %',
    'ssh alice "%"',
    'ssh alice <<END\n%\nEND',
    'sudo -l %',
    '$DRY %',
    'x=$(%)',
    'echo "`%`"',
    'x=$(\n%\n)',
    'cat <(%)',
    'cat <<END\n$(%)\nEND',
    'cat <<END\n%',
    'R=b\nif [ -f x ]; then R=a; fi\npcs resource delete $R',
    'R=a\nread R\npcs resource delete $R',
    'R=a\nunset R\npcs resource delete $R',
    `R=$(cat x)\npcs resource delete \${R:-a}`,
    '(R=a)\npcs resource delete $R',
    'R=(\na b)\npcs resource delete $R',
    '% -f x',
    'CIB_file=x %',
    'export CIB_shadow=x\n%',
    '% -f x\n[ -f y ] && pcs cluster cib-push x',
    '% -f x\npcs cluster cib x\npcs cluster cib-push x',
    '% -f x\npcs cluster cib-push x scope=constraints',
    'pcs cluster cib-push other.xml',
    'crm -c x configure delete a',
    'crm <<END\ncib new x\nconfigure delete a\nconfigure commit\nEND',
    'crm configure <<END\nquit\ndelete a\nEND',
    'echo delete a | crm configure',
    'crm configure <<< "delete a"',
    'crm configure < other',
    'cat > x <<END\nprimitive b lsb:b\nEND',
    'if [ -f x ]; then crm configure <<END\ndelete a\nEND\nfi',
    '$ if [ -f x ]; then\n> %\n> fi',
  ].map(script))
    deepEqual([facts(text), reasons(text).size, uncovered(text)], [['lsb:a a'], 1, []], text);
});

test('a change that provably ran is applied', () => {
  for (const text of [
    'cd /root && % || exit',
    '{ %; } > log',
    '( % )',
    'die() { exit; }\npcs resource enable a || die\n%',
    'f() { pcs resource enable a || { echo; return 1; }; %; }\nf',
    'f() { (shift); pcs resource delete $1; }\nf a b',
    'Q=a\nf() { local Q=b R=$Q; local R; pcs resource delete $R; }\nf',
    '% | tee log',
    'sudo -u root timeout 5 %',
    'ssh -q root@alice %',
    '[ -f x ] || exit 1\n%',
    '(exit)\n%',
    'if [ -f x ]; then echo; fi; %',
    'case x in x) ;; esac\n%',
    'while ! pcs status; do sleep 1; done\n%',
    'for x in {a,b}; do pcs resource delete $x; done',
    'f() { local R=$1; pcs resource delete $R; }\nf a',
    'run() { "$@"; }\nrun %',
    'R=a\nf() { local R=b; return; }\nf\npcs resource delete $R',
    'configure () {\n%\n}\nconfigure',
    'x=$(pcs status)\n%',
    'T=$(mktemp)\npcs cluster cib > $T\n% -f $T\npcs cluster cib-push $T --config',
    '% -f x\ncibadmin --replace --xml-file x',
    'crm <<END\ncib new x\nconfigure delete a\ncib commit x\nEND',
    'cat <<END | crm configure\ndelete a\nEND',
    '$ exit\n$ %',
  ].map(script))
    deepEqual([facts(text), refused(text), uncovered(text)], [[], [], []], text);
});

test('noexec, a changed readonly variable and a certain failure are not possible', () => {
  for (const text of [
    'set -n',
    'set -eo noexec',
    'readonly R=a; R=b',
    'declare -r R=a; export R=b',
    'R=a; readonly R; unset R',
    'readonly R=a; for R in b; do :; done',
    'R=a && R=b &',
    'set -e; false',
    'set -o errexit; [ a = b ]',
    'set -e; (exit 1)',
    'set -e; f() { return 1; }; f',
    'set -e; f() { [ a = b ] && echo; }; f',
    'X=; if [[ -z $X ]]; then exit 1; fi',
    'false || exit 1',
    'if true; then exit 1; fi',
    'if false; then :; else exit 1; fi',
    'R=1; [ $R -eq 1 ] && { echo; exit 1; }',
  ])
    ok(refused(script(`${text}\n%`)).includes(3), text);
  deepEqual(refused(`#!/bin/sh -e\n${script('false\n%')}`), [4]);
});

test('guards, handled failures and background assignments do not affect later commands', () => {
  for (const text of [
    'R=b &',
    'R=b & wait',
    'set -- -n',
    'false',
    'set -e; set +e; false',
    'set -e; f() { [ $R = b ]; }; if f; then echo; fi; f && echo; ! f',
    'set -e; (exit 1) || true',
    'set -e; f() { set +e; false; set -e; }; f',
    '(set -e); false',
    'N=0; if [[ N -ne 0 ]]; then exit 1; fi',
    'if [ -f x ]; then readonly X=1; else readonly X=2; fi',
    'f() { local -r X=1; }; g() { local -r X=2; f; }; g',
    'set -e; false || true; ! true',
    'set -e; if false; then exit 1; fi',
    'if [ -z "$R" ]; then exit 1; fi',
    'if [ -f x ]; then false || exit 1; fi',
    'f() { local -r R=b; }; f; f; (readonly R); R=a',
  ].map((line) => script(`R=a\n${line}\npcs resource delete $R`)))
    deepEqual([facts(text), refused(text)], [[], []], text);
});

test('a command that is only an argument or text is not run', () => {
  for (const text of ['sudo echo %', 'command -v pcs', ": <<'END'\n%\nEND", 'pcs() { :; }\n%'].map(script))
    deepEqual([facts(text), refused(text)], [['lsb:a a'], []], text);
});

test('pcs 0.11 takes the keyword `group` with --future', () => {
  deepEqual(refused(script('pcs resource create b lsb:b group g --future')), []);
});

test('a push over later changes, and parameters after a lost backslash, are not possible', () => {
  deepEqual(refused(script('pcs cluster cib x\n%\npcs cluster cib-push x')), [5]);
  deepEqual(refused(script('  cidr_netmask=24')), [3]);
});

const draftOf = (text: string, nodes?: string[]) =>
  importPacemaker([{ name: 'file', text }], { nodes, find: () => [] });

test('a group does not start without a member that may exist', () => {
  const { groups } = draftOf(
    '[ -b x ] && pcs resource create disk lsb:disk --group g\npcs resource create a lsb:a --group g',
  );
  ok(groups[0]?.leftOut);
});

test('--nodes replaces unknown variables, which never become nodes', () => {
  const text = 'pcs cluster setup $NAME $A $B\npcs resource create a lsb:a';
  const { nodes, cluster } = draftOf(text, ['alice', 'bob']);
  deepEqual([nodes.map(({ name }) => name), cluster], [['alice', 'bob'], undefined]);
  equal(reasons(text).size, 1);
});

test('the options of `crm cluster init` are imported or reported', () => {
  for (const options of ['-y -n shop -N alice -N root@bob', '--yes --name=shop --nodes "alice bob"']) {
    const { nodes, cluster } = draftOf(`crm cluster init ${options}\ncrm configure primitive a lsb:a`);
    deepEqual([nodes.map(({ name }) => name), cluster], [['alice', 'bob'], 'shop'], options);
  }
  const text = 'crm cluster init -y -n $NAME -N alice -N $PEER --use-ssh-agent\ncrm configure primitive a lsb:a';
  deepEqual(refused(text.replace(' -N $PEER', '')), []);
  deepEqual(
    draftOf(text).nodes.map(({ name }) => name),
    ['alice'],
  );
  deepEqual(refused(script('crm cluster init -y -A 192.0.2.1')), [3]);
});

test('follow-up errors have the reason of their cause', () => {
  for (const text of [
    'for i in 1 2 3; do pcs resource create ip$i IPaddr2 ip=$NET.$i; done',
    'test -f x && pcs resource create b lsb:b\npcs resource disable b\npcs constraint order b then a',
  ]) {
    const impossible = draftOf(script(text)).findings.filter(({ verdict }) => verdict === 'not possible');
    equal(new Set(impossible.map(({ what }) => what)).size, 1, text);
  }
});

test('a stonith device that may exist still gives a watchdog', () => {
  const fenceWith = (text: string) => draftOf(script(text)).groups[0]?.rules.fence;
  deepEqual(['test -f x && %', 'test -f x && pcs stonith create f fence_apc'].map(fenceWith), [undefined, 'watchdog']);
});
