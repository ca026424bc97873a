// Masks values that look like secrets, by their key or their content. kvctl does the same in SecretKeys.cs.
import { listedBytes } from './api.js';
import { make } from './dom.js';

const parts = 'password|passwd|passphrase|secret|credential|apikey|privatekey';
const lastWords = 'key|token|pass|pwd|pem|dsn';
const secretKey = new RegExp(`${parts}|(^|[/._:-])(${lastWords})$`, 'i');

// A private key, the password of a URL, a header, a vendor's token, or a setting with the name of a secret.
const secretContent = new RegExp([
  'PRIVATE KEY-----|AGE-SECRET-KEY-1',
  /:\/\/[\w.%+-]{0,256}:[^\s/@"]{1,256}@|\w:[^\s:@]{1,256}@(tcp|unix)\(/.source,
  /Authorization["':= ]{1,5}(Bearer|Basic) \S|\b(ghp_|github_pat_|glpat-|xox[bp]-|[sr]k_live_)[\w-]{20}/.source,
  `((${parts})\\w{0,20}|token|\\b(pass|pwd)|[._-](${lastWords}))["']?( {0,20}[=:] {0,20}["']?|>)[^\\s"'$<{[,]`,
].join('|'), 'i');

/** The key whose values the user has asked to see. Show in a dialog reveals only what stands in its place. */
let revealed = null;

export const maskAgain = () => { revealed = null; };

/** The page shows no more of a value than this examines. */
export const isMasked = (key, values) => key !== revealed
  && (secretKey.test(key) || values.some(value => secretContent.test(value.slice(0, listedBytes))));

/** Returns the nodes that `draw` makes of some values of a key, or a button that puts them in its place. */
export const unlessSecret = (key, values, draw) => {
  if (!isMasked(key, values)) return draw();
  const button = make('button', { type: 'button', class: 'reveal' }, 'Show');
  const mask = make('p', { class: 'faint' }, 'This value may be a secret. ', button);
  button.addEventListener('click', () => {
    if (!mask.closest('dialog')) revealed = key;
    mask.replaceWith(...draw());
  });
  return [mask];
};
