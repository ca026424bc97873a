// The picture of zones and nodes. The user selects some of them, and sees what their loss would stop.
import { $, make, show } from './dom.js';
import { count } from './format.js';
import { byName, levels, severityOf } from './nodes.js';

/** The ids of the selected nodes. They outlast a refresh. */
const selected = new Set();
let overview = null;

const counted = (number, one, many) => `${count(number)} ${number === 1 ? one : many}`;
const listed = names => new Intl.ListFormat('en-GB').format(names);

const partitionsWhere = isCounted =>
  overview.voter_sets.reduce((sum, set) => sum + (isCounted(set.voters) ? set.partitions : 0), 0);

/** Counts the partitions without a quorum among the given nodes. In joint consensus, both halves need one. */
const withoutQuorum = nodes => {
  const left = new Set(nodes.map(node => node.id));
  return partitionsWhere(halves => halves.some(half => half.filter(id => left.has(id)).length * 2 <= half.length));
};

const hasFailed = node => overview.status.survival.failed_nodes.includes(node.name);

const impactOf = lost => {
  const { nodes, survival } = overview.status;
  const left = nodes.filter(node => !lost.includes(node));
  const isLost = name => lost.some(node => node.name === name);
  const stopped = withoutQuorum(left.filter(node => !hasFailed(node)));

  // The server also knows of cut links, which the voters do not show.
  const isListed = survival.fatal_nodes.some(isLost) || survival.fatal_pairs.some(pair => pair.every(isLost));
  return { left, stopped, isFatal: stopped > 0 || isListed };
};

/** Returns a level and sentences. */
const verdictOn = (lost, zones) => {
  const { partitions, survival } = overview.status;
  if (lost.length === 0) return ['unknown', 'Select nodes or a zone to see what their loss would stop.'];
  const whole = zones.filter(([zone, nodes]) => zone && nodes.every(node => lost.includes(node)));
  const names = listed([
    ...whole.map(([zone]) => `zone ${zone}`),
    ...lost.filter(node => !whole.some(([zone]) => zone === node.zone)).map(node => node.name)]);
  if (!survival.known) return ['degraded', `The effect of losing ${names} is not known: voters are not reported.`];
  const { left, stopped, isFatal } = impactOf(lost);
  if (!isFatal) return ['healthy', `Without ${names}, every partition would take strong writes.`];
  if (stopped === 0) return ['critical', `Without ${names}, some partitions would have no connected quorum.`];
  const destroyed = partitionsWhere(halves => !left.some(node => halves.flat().includes(node.id)));
  const share = `${count(stopped)} of ${count(partitions)} partitions`;
  const effects = [`Without ${names}, ${share} would refuse strong writes.`];
  if (destroyed > 0) effects.push(`${count(destroyed)} would have no replica left.`);
  if (withoutQuorum(left) > 0) effects.push('A permanent loss would need a forced recovery.');
  return ['critical', effects.join(' ')];
};

const nodeButton = (node, replicas, mostReplicas, isFatal) => {
  const primaries = node.primaries ?? 0;
  const state = [node.state !== 'up' && node.state.replaceAll('_', ' '), node.absent && 'absent'].filter(Boolean);
  return make(
    'button',
    {
      type: 'button', class: `node ${levels[severityOf(node)]}`, value: node.id,
      'aria-pressed': `${selected.has(node.id)}`,
    },
    make(
      'span', { class: 'title' }, make('b', {}, node.name),
      state.length > 0 ? make('span', { class: 'badge' }, state.join(', ')) : '',
      isFatal ? make('span', { class: 'needed' }, 'must stay up') : '',
      node.team === null ? '' : make('small', {}, `team ${node.team}`)),
    make(
      'svg', { viewBox: `0 0 ${mostReplicas} 1`, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
      make('rect', { class: 'replicas', width: replicas, height: 1 }),
      make('rect', { class: 'primaries', width: primaries, height: 1 })),
    make('small', {}, `${counted(primaries, 'primary', 'primaries')}, ${counted(replicas, 'replica', 'replicas')}`));
};

const zoneTitle = (zone, nodes) => {
  if (!zone) return make('span', { class: 'zone-title' }, 'No zone');
  const rank = overview.status.preferred_zones.indexOf(zone);
  return make(
    'button',
    {
      type: 'button', class: 'zone-title', value: nodes.map(node => node.id).join(' '),
      'aria-pressed': `${nodes.every(node => selected.has(node.id))}`,
    },
    make('b', {}, `Zone ${zone}`),
    rank < 0 ? '' : make('small', {}, rank === 0 ? 'preferred' : `preference ${rank + 1}`));
};

const draw = () => {
  const nodes = overview.status.nodes.toSorted((one, other) => byName(one.name, other.name));
  const zones = [...new Set(nodes.map(node => node.zone))].sort((one, other) => !one - !other || byName(one, other))
    .map(zone => [zone, nodes.filter(node => node.zone === zone)]);
  const lost = nodes.filter(node => selected.has(node.id));
  const replicas = new Map(nodes.map(node => [node, partitionsWhere(halves => halves.flat().includes(node.id))]));
  const mostReplicas = Math.max(1, ...replicas.values());
  const [level, verdict] = verdictOn(lost, zones);
  const isSurvived = overview.status.survival.known && level !== 'critical';
  const buttonOf = node => nodeButton(
    node, replicas.get(node), mostReplicas, isSurvived && !lost.includes(node) && impactOf([...lost, node]).isFatal);

  // A refresh may replace the button that has the focus.
  const buttons = () => [...$('zones').querySelectorAll('button')];
  const focused = buttons().indexOf(document.activeElement);
  show($('zones'), ...zones.map(([zone, members]) => make(
    'div', { class: zone || zones.length > 1 ? 'zone' : 'zone only', role: 'group', 'aria-label': zone ?? 'no zone' },
    zone || zones.length > 1 ? zoneTitle(zone, members) : '', ...members.map(buttonOf))));
  buttons()[focused]?.focus({ preventScroll: true });
  $('outcome').className = level;
  show($('verdict'), verdict);
  $('unselect').disabled = lost.length === 0;
};

export const drawLayout = answer => {
  $('layout').hidden = !answer.status;
  if (!answer.status) return;
  overview = answer;
  draw();
};

const clear = () => {
  selected.clear();
  draw();
};

$('zones').addEventListener('click', ({ target }) => {
  const ids = target.closest('button')?.value.split(' ') ?? [];
  const wasSelected = ids.every(id => selected.has(id));
  for (const id of ids) {
    if (wasSelected) selected.delete(id);
    else selected.add(id);
  }
  draw();
});
$('layout').addEventListener('keydown', ({ key }) => key === 'Escape' && clear());
$('unselect').addEventListener('click', () => {
  clear();
  $('zones').querySelector('button').focus({ preventScroll: true });
});
