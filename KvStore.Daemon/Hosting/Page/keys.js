// The keys tab: the path and the prefix field, and which listing and record are open.
import { fromEscaped, toEscaped } from './bytes.js';
import { showChanges } from './changes.js';
import { $, make, show } from './dom.js';
import { createKey, resumeEdit, suspendEdit } from './editor.js';
import { focusEntry, focusListing, showListing } from './listing.js';
import { showRecord } from './record.js';
import { folderOf, linkTo } from './route.js';
import { showServices } from './services.js';
import { allows, mayWriteIn, session } from './session.js';
import { showSizes } from './usage.js';
import { visible } from './viewer.js';

let prefix = '';
let typing = null;

const drawCrumbs = () => {
  const names = prefix.split('/').slice(0, -1);
  const crumb = (depth, ...label) => {
    const href = linkTo(names.slice(0, depth).map(name => `${name}/`).join(''));
    return make('a', { href, 'aria-current': depth === names.length && 'location' }, ...label);
  };
  show($('crumbs'), crumb(0, 'All keys'), ...names.flatMap((name, index) => [
    make('span', { 'aria-hidden': true }, '/'), crumb(index + 1, make('bdi', {}, ...name ? visible(name) : [make('i', {}, 'empty')])),
  ]));
};

/** A token with one prefix begins there. The listing offers a choice of several. */
const startOf = ({ key }) => {
  const { prefixes } = session.identity;
  if (key !== null) return allows(folderOf(key)) ? folderOf(key) : prefixes.find(allowed => key.startsWith(allowed)) ?? '';
  return prefixes.length === 1 ? prefixes[0] : '';
};

/** What a dialog shows was read with a token that may have ended. */
const closeDialogs = () => {
  suspendEdit();
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
  for (const id of ['folder-rows', 'restoration-diff', 'sizes-folders', 'sizes-keys']) show($(id));
};

/** The element that had the focus may have gone with its key or its dialog. */
const keepFocus = () => {
  const { activeElement: focused, body } = document;
  if ($('keys').hidden || document.querySelector('dialog[open]')) return;
  if (focused !== body && focused.checkVisibility()) return;
  if ($('record').checkVisibility()) $('record-key').focus();
  else focusListing();
};

/** The route is null while another view is open. */
export const showKeys = (route, isLive) => {
  const closesKey = route?.key === null && $('panes').classList.contains('selected');
  if (route) {
    const before = prefix;
    prefix = route.prefix ?? startOf(route);
    if (prefix !== before && fromEscaped($('prefix').value) !== prefix && typing === null) $('prefix').value = toEscaped(prefix);
    drawCrumbs();
    $('create').hidden = !mayWriteIn(prefix);
    $('count').hidden = $('recent').hidden = !allows(prefix);
    $('panes').classList.toggle('selected', route.key !== null);
  }
  if (route) resumeEdit();
  else closeDialogs();
  if (closesKey) keepFocus();
  showListing(route && prefix, route?.key, isLive);
  showRecord(route?.key ?? null, isLive);
  showServices(route && prefix, route?.key ?? null, isLive);
};

const applyPrefix = () => {
  clearTimeout(typing);
  typing = null;
  location.replace(linkTo(fromEscaped($('prefix').value)));
};

$('prefix').addEventListener('input', () => {
  clearTimeout(typing);
  typing = setTimeout(applyPrefix, 200);
});

$('prefix').addEventListener('keydown', event => {
  if (event.key === 'Enter') applyPrefix();
  if (event.key !== 'ArrowDown') return;
  event.preventDefault();
  focusEntry(0);
});

$('count').addEventListener('click', () => showSizes(prefix));
$('recent').addEventListener('click', () => showChanges(prefix));
$('create').addEventListener('click', () => createKey(prefix, key => { location.hash = linkTo(startOf({ key }), key); }));

document.addEventListener('close', keepFocus, { capture: true });

addEventListener('keydown', event => {
  if ($('keys').hidden || event.altKey || event.ctrlKey || event.metaKey || event.target.closest('input, textarea, dialog')) return;
  if (event.key === '/') {
    event.preventDefault();
    $('prefix').focus();
  } else if (event.key === 'ArrowLeft' && !event.target.closest('#record')) {
    location.hash = linkTo(folderOf(prefix.slice(0, -1)));
  } else if (event.key === 'Escape') {
    location.hash = linkTo(prefix);
  }
});
