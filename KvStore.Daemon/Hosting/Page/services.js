// The services that watch the open key or folder, and whether they run its values.
import { ApiError, sentence, services } from './api.js';
import { fromField } from './bytes.js';
import { $, make, show } from './dom.js';
import { pause } from './follow.js';
import { count } from './format.js';
import { visibleText } from './viewer.js';

const shownRows = 200;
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

const levelOf = row => row.state === 'current' && (row.unsaved || !row.confirmed) ? 'degraded' : levels[row.state];

/** A crash loop leaves many equal rows. */
const groupsOf = rows => {
  const groups = new Map();
  for (const row of rows) {
    const id = JSON.stringify([row.service, row.host, row.state, row.detail]);
    groups.set(id, { ...row, processes: (groups.get(id)?.processes ?? 0) + 1 });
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

    // As a prefix, a key also matches the services of longer names.
    const rows = answer.services
      .filter(row => key === null || row.watched.some(one => key.startsWith(fromField(one))));
    draw(rows, answer.blockers.flatMap(noteOf), rows.some(row => row.state !== 'stopped'));
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof ApiError)) throw error;

    // An old 'current' must not stay. An older node lacks the route, and answers 404.
    const isShown = error.status === 413 || (error.status !== 404 && !$('services').hidden);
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
