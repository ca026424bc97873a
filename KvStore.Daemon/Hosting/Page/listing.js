// The keys and folders under the open prefix, its deleted keys, or the results of a search in it, a page at a time.
import { deleted, list, locate, search } from './api.js';
import { fromEscaped } from './bytes.js';
import { $, make, show } from './dom.js';
import { follow } from './follow.js';
import { clock, count, duration, moment, shortMoment } from './format.js';
import { folderOf, linkTo } from './route.js';
import { allows, session } from './session.js';
import { visible } from './viewer.js';

const icons = { folder: 'M1.5 3h4.5l1.5 2h7v8.5h-13z', key: 'M3.5 1.5h6l3 3v10h-9zM9.5 1.5v3h3' };
const stateLevels = { live: 'healthy', stale: 'degraded', offline: 'critical', loading: 'unknown' };

let prefix = null;
let selected = null;

/** Where each page up to the open one begins, as `list` takes it. `for` is a key that the list has turned to. */
let places = [];

/** Whether the list has jumped over pages that it has not counted. */
let hasJumped = false;

/** A key that was opened, until the list has turned to its page. */
let sought = null;

/** The page on the screen, or null until the open one has arrived. */
let page = null;
let following = null;
let typing = null;

const showsDeleted = () => $('deleted').ariaPressed === 'true';

const isSearching = () => showsDeleted() || $('search').value !== '';

const links = () => [...$('entries').querySelectorAll('a')];

export const focusEntry = index => links().at(index)?.focus();

export const focusListing = () => (links().find(link => link.tabIndex === 0) ?? $('prefix')).focus();

/** The tag names the time that is left, because the time of day beside it is that of the last change. */
const drawExpiry = tag => {
  const seconds = Math.ceil((Date.parse(tag.dataset.expiresAt) - Date.now()) / 1000);
  show(tag, seconds > 0 ? `expires in ${duration(seconds * 1e6)}` : 'expires now');
  return tag;
};

const expiryOf = time =>
  drawExpiry(make('small', { class: 'tag', title: `Expires ${moment(time)}`, 'data-expires-at': time }));

const rowOf = ({ key, isFolder, timestamp, lease, expires_at: expiresAt, change, by }) => {
  const kind = isFolder ? 'folder' : 'key';
  const name = key.slice(folderOf(prefix).length);
  return make('li', {}, make(
    'a', { href: isFolder ? linkTo(key) : linkTo(prefix, key), class: kind, tabindex: -1 },
    make('svg', { viewBox: '0 0 16 16', 'aria-hidden': true }, make('path', { d: icons[kind] })),
    make('span', { class: 'data' }, ...name ? visible(name) : [make('i', {}, '(the prefix itself)')]),
    lease ? make('small', { class: 'tag' }, 'lease') : expiresAt ? expiryOf(expiresAt) : '',
    make('span', { class: 'gap' }),
    change ? make('small', { class: 'tag' }, 'deleted') : '',
    timestamp ? make('small', { title: `${change ? `Deleted by ${by},` : 'Modified'} ${moment(timestamp)}` }, shortMoment(timestamp)) : ''));
};

/** The list is a single stop of the Tab key: the entry that has the focus, the selected one, or the first. */
const markSelection = () => {
  const all = links();
  const current = all.find(link => selected && link.hash === linkTo(prefix, selected));
  const stop = all.find(link => link === document.activeElement) ?? current ?? all[0];
  for (const link of all) {
    link.ariaCurrent = link === current ? 'true' : null;
    link.tabIndex = link === stop ? 0 : -1;
  }
};

/** Keeps the rows of unchanged entries in place, so that a live update does not disturb a click, the focus or the scroll position. */
const drawEntries = entries => {
  const focused = $('entries').contains(document.activeElement) ? document.activeElement.hash : null;
  const idOf = entry => `${entry.revision} ${entry.key}`;
  const old = new Map(page?.entries.map((entry, index) => [idOf(entry), $('entries').children[index]]));
  const rows = entries.map(entry => old.get(idOf(entry)) ?? rowOf(entry));
  for (const row of [...$('entries').children]) if (!rows.includes(row)) row.remove();
  rows.forEach((row, index) => {
    if (row.isConnected) return;
    if (page) row.className = 'changed';
    $('entries').insertBefore(row, $('entries').children[index] ?? null);
  });
  if (!page) $('entries').scrollTop = 0;
  if (focused !== null) (links().find(link => link.hash === focused) ?? links()[0] ?? $('prefix')).focus({ preventScroll: Boolean(page) });
};

const draw = fresh => {
  drawEntries(fresh.entries);
  page = fresh;
  markSelection();
  const { length } = page.entries;
  const isPaged = places.length > 1 || Boolean(page.next);
  show($('empty'), length > 0 ? '' : page.note ?? (isPaged ? 'No keys on this page.' : prefix ? 'No key has this prefix.' : 'There are no keys yet.'));
  const number = hasJumped ? 'A later page' : `Page ${count(places.length)}`;
  show($('position'), isPaged ? number : length === 1 ? '1 entry' : `${length} entries`);
  $('previous').hidden = $('next').hidden = !isPaged;
  $('previous').disabled = places.length === 1;
  $('next').disabled = !page.next;
};

const report = (state, problem, age = '') => {
  // The rows of the previous prefix must not pass for those of this one.
  if (!page && state !== 'loading') draw({ entries: [], note: '' });
  $('entries').ariaBusy = state === 'loading';
  $('entries').classList.toggle('stale', problem !== '');

  // A search is repeated only now and then, because it may read millions of keys.
  show($('live'), state === 'live' && isSearching() ? `as of ${clock(Date.now())}` : state);
  $('live').className = stateLevels[state] ?? '';
  show($('listing-problem'), problem + age);
};

/** Returns the read of one page of a search, or of the deleted keys. */
const finderOf = (open, text, place) => async options => {
  const isDeleted = showsDeleted();
  const found = await (isDeleted ? deleted(open, place, options) : search(open, text, place, options));
  const entries = !isDeleted ? found.entries
    : found.entries.filter(({ key }) => key.slice(open.length).toLowerCase().includes(text.toLowerCase()))
      .sort((a, b) => b.time.localeCompare(a.time));
  const note = found.next ? 'Nothing so far. Next continues the search.' : 'No such key was found.';
  return { ...found, entries, note };
};

/** Brings the row of the sought key into view, on whichever page it is. */
const seek = async () => {
  const [key, { entries, next }, { signal }] = [sought, page, following];
  sought = null;
  if (!key?.startsWith(prefix) || key.includes('/', prefix.length) || isSearching()) return;
  $('entries').querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest' });
  const isElsewhere = (places.length > 1 && key < entries[0]?.key) || (next && key > entries.at(-1)?.key);
  if (!isElsewhere || key === places.at(-1).for) return;
  const found = await locate(prefix, key, signal).catch(() => undefined);
  if (found === undefined || key !== selected) return;
  [hasJumped, sought] = [found === null, key];
  const reached = found ?? [{}, { start: key }];
  turnTo(reached.with(-1, { ...reached.at(-1), for: key }));
};

const startFollowing = () => {
  following?.abort();
  following = new AbortController();
  if (allows(prefix)) {
    const [open, { cursor, start }] = [prefix, places.at(-1)];
    const read = isSearching() ? finderOf(open, fromEscaped($('search').value), { cursor })
      : options => list(open, { cursor, start }, options);
    follow(read, fresh => (draw(fresh), seek()), report, following.signal);
    return;
  }

  // The server refuses to list a prefix that reaches beyond the token's, so these stand in for folders.
  const entries = [...new Set(session.identity.prefixes)].filter(allowed => allowed.startsWith(prefix)).sort().map(key => ({ key, isFolder: true }));
  draw({ entries, note: 'The token does not allow this prefix.' });
  report('', '');
};

/** The prefix is null while another view is open. */
export const showListing = (open, key, isLive) => {
  if (key !== selected) sought = key;
  selected = key;
  if (open !== prefix || !isLive) {
    following?.abort();
    following = null;
  }
  if (open !== prefix) [prefix, places, page, hasJumped] = [open, [{}], null, false];
  if (prefix === null) [$('search').value, $('deleted').ariaPressed] = ['', false];
  if (prefix === null) return show($('entries'));
  markSelection();
  if (isLive && !following) startFollowing();
  else if (isLive && page) seek();
};

const turnTo = next => {
  clearTimeout(typing);
  [places, page] = [next, null];
  hasJumped &&= next.length > 1;
  startFollowing();
};

setInterval(() => $('entries').querySelectorAll('[data-expires-at]').forEach(drawExpiry), 1000);
$('search').addEventListener('input', () => {
  clearTimeout(typing);
  typing = setTimeout(() => prefix !== null && turnTo([{}]), 300);
});
$('deleted').addEventListener('click', () => {
  $('deleted').ariaPressed = !showsDeleted();
  turnTo([{}]);
});
$('next').addEventListener('click', () => page?.next && turnTo([...places, { cursor: page.next }]));
$('previous').addEventListener('click', () => places.length > 1 && turnTo(places.slice(0, -1)));
$('entries').addEventListener('focusin', markSelection);
$('entries').addEventListener('keydown', event => {
  const all = links();
  const at = all.indexOf(event.target);
  const target = { ArrowDown: Math.min(at + 1, all.length - 1), ArrowUp: at - 1, Home: 0, End: all.length - 1 }[event.key];
  if (event.key === 'ArrowRight' && !event.altKey) event.target.click();
  if (target === undefined) return;
  event.preventDefault();
  (all[target] ?? $('prefix')).focus();
});
