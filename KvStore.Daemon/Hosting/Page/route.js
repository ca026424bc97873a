// The fragment of the address says what is open, so that links and the back button work: #status, or #keys?prefix=PREFIX&key=KEY.
import { fromUrl, toUrl } from './bytes.js';

/** The prefix up to the last slash. */
export const folderOf = key => key.slice(0, key.lastIndexOf('/') + 1);

/** The prefix and the key are null if the address has none. */
export const currentRoute = () => {
  const parameter = name => {
    const found = location.hash.match(`[?&]${name}=([^&]*)`);
    return found && fromUrl(found[1]);
  };
  return { tab: location.hash.startsWith('#keys') ? 'keys' : 'status', prefix: parameter('prefix'), key: parameter('key') || null };
};

export const linkTo = (prefix, key = null) => `#keys?prefix=${toUrl(prefix)}${key === null ? '' : `&key=${toUrl(key)}`}`.replaceAll('%2F', '/');
