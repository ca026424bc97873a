// Shows the view that the address and the session call for.
import { $ } from './dom.js';
import { showKeys } from './keys.js';
import { currentRoute } from './route.js';
import { session, startSession } from './session.js';
import { showStatus } from './status.js';

const views = ['sign-in', 'status', 'no-api', 'no-keys', 'keys'];

const viewOf = tab =>
  session.needsSignIn ? 'sign-in'
  : !session.isKnown ? null
  : tab === 'status' ? 'status'
  : session.identity === null ? 'no-api'
  : session.identity.role === 'monitor' ? 'no-keys' : 'keys';

const render = () => {
  const route = currentRoute();
  const view = viewOf(route.tab);
  for (const tab of ['status', 'keys']) $(`${tab}-tab`).ariaCurrent = tab === route.tab ? 'page' : null;
  if (route.tab === 'keys') $('keys-tab').href = location.hash;
  for (const id of views) $(id).hidden = id !== view;
  if (view !== 'status') document.title = view === 'sign-in' ? 'sign in: kvd' : 'keys: kvd';
  if (view === 'sign-in') $('secret').focus();

  // A hidden tab sends no requests, because a browser has only six connections to a server for all of its tabs.
  showStatus(view === 'status' && !document.hidden);
  showKeys(view === 'keys' ? route : null, !document.hidden);
};

addEventListener('hashchange', render);
document.addEventListener('visibilitychange', render);
startSession(render);
