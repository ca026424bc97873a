// The status tab. It polls status.json.
import { overview } from './api.js';
import { $, make, prose, show } from './dom.js';
import { pause } from './follow.js';
import { clock, count, duration, moment, shortMoment, size } from './format.js';
import { drawGraphs } from './graphs.js';
import { drawLayout } from './layout.js';
import { levels, severityOf } from './nodes.js';
import { followServiceProblems } from './services.js';
import { drawActivity } from './usage.js';

const drawHealth = ({ status, obstacle, remarks, node }) => {
  const level = status?.health ?? 'unknown';
  $('health').className = `${level} edged`;
  document.title = `${level}: kvd on ${node}`;
  show($('level'), level);
  show($('sentence'), `: ${status?.sentence ?? obstacle}.`);
  show($('survives'), ...prose(status?.survival.sentence ?? ''));
  show($('remarks'), ...remarks.map(remark => make('li', {}, ...prose(remark))));
  const ink = getComputedStyle($('health')).getPropertyValue('--level');
  const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 8 8"><circle cx="4" cy="4" r="4" fill="${ink}"/></svg>`;
  $('icon').href = `data:image/svg+xml,${encodeURIComponent(icon)}`;
};

const drawPast = ({ status, history: { levels: past }, step_seconds: step }) => {
  // One rectangle for each run of a level, because many small ones would have gaps between them.
  const starts = past.flatMap((level, index) => level === past[index - 1] ? [] : index);
  $('band').setAttribute('viewBox', `0 0 ${past.length} 1`);
  show($('band'), ...starts.flatMap((start, run) =>
    past[start] === null ? [] : make('rect', { x: start, width: (starts[run + 1] ?? past.length) - start, height: 1, class: levels[past[start]] })));
  const known = past.filter(level => level !== null).length;
  const time = steps => duration(steps * step * 1e6);
  const spent = [2, 1].map(level => [levels[level], past.filter(value => value === level).length]).filter(([, steps]) => steps > 0);

  // The newest sample may be some seconds old.
  const unbroken = status?.health === 'healthy' ? 'healthy all the time' : 'healthy until a moment ago';
  $('band').toggleAttribute('hidden', known === 0);
  show($('past'), known === 0 ? (status ? 'The graphs begin in a few seconds.' : '')
    : `In the last ${time(known)}: ${spent.length === 0 ? unbroken : spent.map(([level, steps]) => `${level} for ${time(steps)}`).join(', ')}`);
};

const drawSnapshot = ({ status }) => show($('snapshot'), !status ? ''
  : !status.restore_point ? 'No restore point on a reachable node'
  : `Newest restore point: ${duration(Math.max(status.restore_point_age_ms, 1000) * 1000)} ago, on ${status.restore_point_node}`);

const columns = [
  ['Leads', node => count(node.primaries)], ['Requests/s', node => count(node.requests_per_second)], ['p99', node => duration(node.latency_p99_us)],
  ['Lag', node => duration(node.lag_seconds * 1e6)], ['Fsync', node => duration(node.fsync_p95_us)], ['Data', node => size(node.data_bytes)],
  ['Free', node => size(node.free_bytes)], ['Clock skew', node => duration(Math.abs(node.skew_ms) * 1000)], ['Watchers', node => count(node.watchers)],
  ['Leases', node => count(node.leases)],
];

const rowOf = node => make(
  'tr', { role: 'row', class: levels[severityOf(node)] },
  make('td', { role: 'cell' }, make('b', {}, node.name), make('small', {}, [node.address, node.zone, node.release].filter(Boolean).join(' · '))),
  make('td', { role: 'cell' }, make('span', { class: 'badge' }, node.state.replaceAll('_', ' '))),
  ...columns.map(([title, read]) => {
    // The peers of an unreachable node may know its lag.
    const isKnown = node.reachable || (title === 'Lag' && node.lag_seconds > 0);
    return make('td', { role: 'cell', 'data-name': title, class: !isKnown && 'missing' }, isKnown ? read(node) : '–');
  }));

const drawNodes = ({ status }) => {
  $('nodes').hidden = !status;
  const titles = ['Node', 'State', ...columns.map(([title]) => title)];
  show($('nodes').querySelector('thead'), make('tr', { role: 'row' }, ...titles.map(title => make('th', { role: 'columnheader' }, title))));
  show($('nodes').querySelector('tbody'), ...(status?.nodes ?? []).toSorted((one, other) => severityOf(other) - severityOf(one)).map(rowOf));
};

const drawChanges = ({ changes }) => {
  $('changes').hidden = changes.length === 0;
  show($('changes').querySelector('ul'), ...changes.map(({ title, done, waits_for: reasons }) => make(
    'li', {}, ...prose(`${title}: ${(done * 100).toFixed(1)}%${reasons.map(reason => `; waiting: ${reason}`).join('')}`),
    make('progress', { value: done, 'aria-label': title }))));
};

const drawEvents = ({ events }) => {
  $('events').hidden = events.length === 0;
  show($('events').querySelector('ol'), ...events.map(({ at, kind, text }) => make(
    'li', {}, make('time', { class: 'faint', datetime: at, title: moment(at) }, shortMoment(at)), make('span', { class: 'faint' }, kind),
    make('span', {}, ...prose(text)))));
};

/** A node that has just started has samples of a few minutes only. They should fill the graphs. */
const trim = answer => {
  const { levels: past } = answer.history;
  const start = Math.min(past.findIndex(level => level !== null), past.length - 30);
  if (start > 0) for (const samples of Object.values(answer.history)) samples.splice(0, start);
  return answer;
};

const parts = [drawHealth, drawPast, drawSnapshot, drawGraphs, drawLayout, drawNodes, drawChanges, drawEvents];

let heard = null;

const poll = async signal => {
  while (!signal.aborted) {
    const answer = await overview(signal).catch(() => null);
    if (signal.aborted) return;
    if (answer) {
      heard = { node: answer.node, time: clock(Date.now()) };
      trim(answer);
      for (const draw of parts) draw(answer);
      show($('updated'), `As ${heard.node} saw it at ${heard.time}`);
    } else {
      const cause = heard ? `No answer from ${heard.node} since ${heard.time}. What you see is from then.` : 'This node does not answer.';
      show($('lost'), `${cause} This page keeps trying.`);
      document.title = 'no answer: kvd';
    }
    $('lost').hidden = Boolean(answer);
    $('all').classList.toggle('stale', !answer);
    await Promise.all([answer && drawActivity(signal), pause(2000)]);
  }
};

let polling = null;

export const showStatus = isActive => {
  polling?.abort();

  // The next session may have a token that must not see these keys.
  if (!isActive) $('activity').hidden = $('service-problems').hidden = true;
  if (!isActive) return;
  polling = new AbortController();
  poll(polling.signal);
  followServiceProblems(polling.signal);
};
