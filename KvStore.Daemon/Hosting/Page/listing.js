// The keys and folders under the open prefix, its deleted keys, or the results of a search in it, a page at a time.
import { ApiError, deleted, list, search } from './api.js';
import { fromEscaped } from './bytes.js';
import { $, make, show } from './dom.js';
import { follow } from './follow.js';
import { count, duration, moment, shortMoment } from './format.js';
import { folderOf, linkTo } from './route.js';
import { allows, session } from './session.js';
import { visible } from './viewer.js';

const icons = { folder: 'M1.5 3h4.5l1.5 2h7v8.5h-13z', key: 'M3.5 1.5h6l3 3v10h-9zM9.5 1.5v3h3' };
const stateLevels = { live: 'healthy', stale: 'degraded', offline: 'critical' };

let prefix = null;
let selected = null;

/** The cursor of each page up to the open one. The first page has none. */
let cursors = [];

/** The page on the screen, or null until the open one has arrived. */
let page = null;
let following = null;
let typing = null;

const showsDeleted = () => $('deleted').ariaPressed === 'true';

const links = () => [...$('entries').querySelectorAll('a')];

export const focusEntry = index => links().at(index)?.focus();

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
  const isPaged = cursors.length > 1 || Boolean(page.next);
  show($('empty'), length > 0 ? '' : page.note ?? (isPaged ? 'No keys on this page.' : prefix ? 'No key has this prefix.' : 'There are no keys yet.'));
  show($('position'), isPaged ? `Page ${count(cursors.length)}` : length === 1 ? '1 entry' : `${length} entries`);
  $('previous').hidden = $('next').hidden = !isPaged;
  $('previous').disabled = cursors.length === 1;
  $('next').disabled = !page.next;
};

const report = (state, problem) => {
  // The rows of the previous prefix must not pass for those of this one.
  if (!page) draw({ entries: [], note: '' });
  show($('live'), state);
  $('live').className = stateLevels[state] ?? '';
  show($('listing-problem'), problem);
};

/** These results are not live, because each change would repeat the whole search. */
const find = async signal => {
  const text = $('search').value;
  show($('live'), 'searching');
  $('live').className = 'unknown';
  try {
    const found = await (showsDeleted() ? deleted(prefix, cursors.at(-1), signal) : search(prefix, fromEscaped(text), cursors.at(-1), signal));
    const entries = !showsDeleted() ? found.entries
      : found.entries.filter(({ key }) => key.slice(prefix.length).toLowerCase().includes(fromEscaped(text).toLowerCase()))
        .sort((a, b) => b.time.localeCompare(a.time));
    draw({ ...found, entries, note: found.next ? 'Nothing so far. Next continues the search.' : 'No such key was found.' });
    report('', '');
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof ApiError)) throw error;
    report('', error.message);
  }
};

const startFollowing = () => {
  following?.abort();
  following = new AbortController();
  if (allows(prefix) && (showsDeleted() || $('search').value !== '')) {
    find(following.signal);
    return;
  }
  if (allows(prefix)) {
    const [open, cursor] = [prefix, cursors.at(-1)];
    follow(options => list(open, cursor, options), draw, report, following.signal);
    return;
  }

  // The server refuses to list a prefix that reaches beyond the token's, so these stand in for folders.
  const entries = [...new Set(session.identity.prefixes)].filter(allowed => allowed.startsWith(prefix)).sort().map(key => ({ key, isFolder: true }));
  draw({ entries, note: 'The token does not allow this prefix.' });
  report('', '');
};

/** The prefix is null while another view is open. */
export const showListing = (open, key, isLive) => {
  selected = key;
  if (open !== prefix || !isLive) {
    following?.abort();
    following = null;
  }
  if (open !== prefix) [prefix, cursors, page] = [open, [null], null];
  if (prefix === null) [$('search').value, $('deleted').ariaPressed] = ['', false];
  if (prefix === null) return show($('entries'));
  markSelection();
  if (isLive && !following) startFollowing();
};

const turnTo = next => {
  clearTimeout(typing);
  [cursors, page] = [next, null];
  startFollowing();
};

setInterval(() => $('entries').querySelectorAll('[data-expires-at]').forEach(drawExpiry), 1000);
$('search').addEventListener('input', () => {
  clearTimeout(typing);
  typing = setTimeout(() => prefix !== null && turnTo([null]), 300);
});
$('deleted').addEventListener('click', () => {
  $('deleted').ariaPressed = !showsDeleted();
  turnTo([null]);
});
$('next').addEventListener('click', () => page?.next && turnTo([...cursors, page.next]));
$('previous').addEventListener('click', () => cursors.length > 1 && turnTo(cursors.slice(0, -1)));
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
