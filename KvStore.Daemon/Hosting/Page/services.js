// The services that watch the open key or folder, and whether they run its values. Also the lines about services on
// the status tab and in the dialogs that write.
import { ApiError, sentence, services } from './api.js';
import { fromField, toEscaped } from './bytes.js';
import { $, make, show } from './dom.js';
import { pause } from './follow.js';
import { count } from './format.js';
import { linkTo } from './route.js';
import { session } from './session.js';
import { visibleText } from './viewer.js';

const shownRows = 200;
const shownNames = 3;
const refreshMs = 1000;
const idleMs = 5000;

/** The colour of each state, in the order of the table. */
const levels = {
  rejected: 'critical', exited: 'critical', silent: 'degraded', behind: 'degraded', trial: 'degraded',
  current: 'healthy', stopped: 'unknown',
};
const states = Object.keys(levels);

/** The blockers that the rows do not show. */
const noteOf = ({ code, message }) =>
  code === 'nodes_starting' ? 'Nodes have just started, so services may be missing.'
  : code === 'restricted' ? 'Only the services of prefixes that your token may read are shown.'
  : ['no_majority', 'reports_dropped', 'records_unread'].includes(code) ? sentence(message) : [];

const levelOf = row => row.failed ? 'critical'
  : row.state === 'current' && (row.unsaved || !row.confirmed) ? 'degraded' : levels[row.state];

const placeOf = row => `${row.service} on ${row.host}`;

const isRunning = row => !['stopped', 'exited', 'silent'].includes(row.state);

/** As a prefix, a key also matches the services of longer names. */
const watches = (row, key) => row.watched.some(one => key.startsWith(fromField(one)));

/** What may tell two services of one name on one host apart, the most telling first. */
const traits = [
  row => `(${row.program})`,
  row => `for ${row.watched.map(one => toEscaped(fromField(one))).join(', ')}`,
  row => `as ${row.token ?? 'operator'}`,
];

/** A crash loop leaves many equal rows. */
const groupsOf = rows => {
  const groups = new Map();
  for (const namesakes of Map.groupBy(rows, placeOf).values()) {
    const telling = traits.filter(trait => new Set(namesakes.map(trait)).size > 1);
    for (const row of namesakes) {
      const service = [row.service, ...telling.map(trait => trait(row))].join(' ');
      const id = JSON.stringify([service, row.host, row.state, row.detail]);
      groups.set(id, { ...row, service, processes: (groups.get(id)?.processes ?? 0) + 1 });
    }
  }
  return [...groups.values()]
    .sort((a, b) => states.indexOf(a.state) - states.indexOf(b.state) || b.unsaved - a.unsaved);
};

const rowOf = row => make(
  'tr', { class: levelOf(row) ?? 'unknown' },
  make('td', {}, ...visibleText(row.service)),
  make('td', {}, ...visibleText(row.host)),
  make('td', { class: 'service-state' }, row.state),
  make('td', {}, ...visibleText(row.detail ?? ''), row.processes > 1 ? ` (${count(row.processes)} processes)` : ''));

const draw = (rows, notes, isShown) => {
  const groups = groupsOf(rows);
  const counts = states.map(state => [state, rows.filter(row => row.state === state).length]).filter(([, n]) => n > 0);
  const cut = groups.length > shownRows ? [`These are the first ${shownRows} of ${count(groups.length)} rows.`] : [];
  $('services').hidden = !isShown;
  show($('services-counts'), counts.map(([state, n]) => `${count(n)} ${state}`).join(', '));
  show($('services-note'), [...notes, ...cut].join(' '));
  show($('service-rows'), ...groups.slice(0, shownRows).map(rowOf));
};

const refresh = async (prefix, key, signal) => {
  try {
    const answer = await services(key ?? prefix, signal);
    const rows = answer.services.filter(row => key === null || watches(row, key));
    draw(rows, [...answer.blockers.flatMap(noteOf), ...answer.halts ?? []], rows.some(row => row.state !== 'stopped'));
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof ApiError)) throw error;

    // An old 'current' must not stay.
    const isShown = error.status === 413 || !$('services').hidden;
    draw([], ['Their states are unknown.', error.message], isShown);
  }
};

let following = null;

/** The prefix is null while another view is open. */
export const showServices = async (prefix, key, isLive) => {
  following?.abort();

  // The section stays until the next answer, so that the panes keep their height from one key to the next.
  draw([], [], prefix !== null && !$('services').hidden);
  if (prefix === null || !isLive) return;
  const { signal } = following = new AbortController();
  while (!signal.aborted) {
    const began = performance.now();
    await refresh(prefix, key, signal);

    // The pause grows with the cost of the request.
    await pause(Math.min(idleMs, ($('services').hidden ? idleMs : refreshMs) + 4 * (performance.now() - began)));
  }
};

const lineOf = (what, rows) => {
  const names = [...new Set(rows.map(placeOf))];
  if (names.length === 0) return [];
  const more = names.length > shownNames ? ` and ${count(names.length - shownNames)} more` : '';
  const [watched] = rows[0].watched;
  const link = watched ? [' ', make('a', { href: linkTo(fromField(watched)) }, 'Show the services')] : [];
  return make('p', {}, `${what}: `, ...visibleText(names.slice(0, shownNames).join(', ')), `${more}.`, ...link);
};

/** A port without the API names no service, but its metrics count them. */
const followServiceCounts = async signal => {
  while (!signal.aborted) {
    const metrics = await fetch('metrics', { signal }).then(response => response.text()).catch(() => '');
    if (signal.aborted) return;
    const failed = [...metrics.matchAll(/^kvd_services\{state="(?:rejected|exited)"\} (\d+)/gm)]
      .reduce((sum, [, number]) => sum + Number(number), 0);
    $('service-problems').className = 'critical edged';
    $('service-problems').hidden = failed === 0;
    show($('service-problems'), make('p', {}, `Failed services: ${count(failed)}. 'kvctl services' names them.`));
    await pause(idleMs);
  }
};

/** Names the failed and the lost services on the status tab. */
export const followServiceProblems = async signal => {
  if (!session.identity) await followServiceCounts(signal);
  while (session.identity && !signal.aborted) {
    const began = performance.now();
    const { services: rows = [], halts = [] } = await services('', signal).catch(() => ({}));
    if (signal.aborted) return;
    const [failed, lost] = [rows.filter(row => row.failed), rows.filter(row => row.lost)];
    $('service-problems').className = `${failed.length > 0 ? 'critical' : 'degraded'} edged`;
    $('service-problems').hidden = failed.length + lost.length + halts.length === 0;
    show($('service-problems'), ...[lineOf('Failed services', failed), lineOf('Lost services', lost)].flat(),
      ...halts.map(halt => make('p', {}, halt)));
    await pause(idleMs + 4 * (performance.now() - began));
  }
};

let counting = null;

const commonPrefixOf = keys => keys.reduce((prefix, key) => {
  while (!key.startsWith(prefix)) prefix = prefix.slice(0, -1);
  return prefix;
});

/** Says in an element of a dialog how many services a write of some keys would reach. */
export const showAffectedServices = async (element, subject, keys) => {
  counting?.abort();
  const { signal } = counting = new AbortController();
  show(element);
  const answer = keys.length > 0 && await services(commonPrefixOf(keys), signal).catch(() => null);
  if (!answer || signal.aborted) return;
  const reached = Map.groupBy(answer.services.filter(isRunning), row => JSON.stringify(row.watched)).values()
    .filter(([{ watched }]) => watched.map(fromField).some(prefix => keys.some(key => key.startsWith(prefix))));
  const affected = reached.reduce((sum, rows) => sum + rows.length, 0);
  const noun = affected === 1 ? 'service' : 'services';
  if (affected > 0) show(element, `${subject} restarts or reloads ${count(affected)} ${noun}.`);
};
