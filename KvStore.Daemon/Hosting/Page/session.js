// Signs in and out, and knows what the token allows.
import { events, hasSecret, useSecret, whoami } from './api.js';
import { $, make, prose, show } from './dom.js';
import { pause } from './follow.js';

/** `identity` is the answer of /v1/whoami, or null on a port without the API. */
export const session = { isKnown: false, needsSignIn: false, identity: null };

const writes = matches => {
  const { role, writePrefixes } = session.identity;
  return role === 'write' && (writePrefixes.length === 0 || writePrefixes.some(matches));
};

export const mayWrite = key => writes(prefix => key.startsWith(prefix));

/** Whether the token may write at least one key of a folder. */
export const mayWriteIn = folder => writes(prefix => folder.startsWith(prefix) || prefix.startsWith(folder));

/** Whether the token allows a key, or every key under a prefix. */
export const allows = key => session.identity.prefixes.length === 0 || session.identity.prefixes.some(prefix => key.startsWith(prefix));

const isConfidential = location.protocol === 'https:' || /^(localhost|127(\.\d+){3}|\[::1\])$/.test(location.hostname);

const secretOf = text => text.trim().match(/^(?:kvd:\/\/[^:@]+:([0-9a-f]+)@.*|([0-9a-f]+))$/i)?.slice(1).find(Boolean);

let onChange;

const begin = identity => {
  Object.assign(session, { isKnown: true, needsSignIn: false, identity });
  const { token, role, node, secured } = identity ?? {};
  if (identity) show($('identity'), secured ? token ?? 'no token' : 'open cluster', make('span', {}, `${secured ? ` (${role})` : ''} on ${node}`));
  show($('session'), hasSecret() ? 'Sign out' : 'Sign in');
  $('session').hidden = !secured;

  // A link cannot send the token.
  $('sources').hidden = Boolean(secured);
  onChange();
};

const askForToken = problem => {
  useSecret(null);
  Object.assign(session, { isKnown: false, needsSignIn: true, identity: null });
  show($('identity'));
  show($('sign-in-problem'), problem);
  $('session').hidden = true;
  $('sign-in-form').hidden = !isConfidential;
  $('needs-tls').hidden = isConfidential;
  $('tls-address').href = $('tls-address').textContent = `https://${location.host}${location.pathname}`;
  onChange();
};

const signIn = async event => {
  event.preventDefault();
  if (!isConfidential) return;
  const secret = secretOf($('secret').value);
  if (!secret) return show($('sign-in-problem'), 'That is neither a kvd:// string nor a secret. Paste the whole line that kvctl printed.');
  useSecret(secret);
  try {
    const identity = await whoami();
    $('secret').value = '';
    begin(identity);
  } catch (error) {
    askForToken(error.status === 401 ? 'This token is unknown, revoked or expired.' : error.message);
  }
};

/** Calls `changed` now, and whenever the session changes. */
export const startSession = async changed => {
  onChange = changed;
  onChange();
  $('sign-in-form').addEventListener('submit', signIn);

  // A reload discards the secret, and everything that was read with it.
  $('session').addEventListener('click', () => hasSecret() ? location.reload() : askForToken(''));
  events.addEventListener('unauthorized', () => askForToken(hasSecret() ? 'The token was revoked, or has expired.' : ''));
  while (!session.isKnown && !session.needsSignIn) {
    try {
      begin(await whoami());
    } catch (error) {
      if (error.status === 401) {
        askForToken('');
      } else {
        show($('unreachable'), ...prose(`${error.message} This page keeps trying.`));
        $('unreachable').hidden = false;
        await pause(2000);
      }
    }
  }
  $('unreachable').hidden = true;
};
