// Connection strings and URLs. No message repeats a part of one, because the secret may be in any place.

import { Buffer } from "node:buffer";
import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { env } from "node:process";
import { Login } from "./tls.mjs";

const TOKEN_FILE_BYTES = 64 << 10;
export const SOURCES = "pass the kvd:// connection string that 'kvctl token create' prints, "
  + 'or a list of URLs such as ["http://127.0.0.1:7402"]';

/** Has the rules of kvctl: see "Finding the cluster" in docs/reference/command-line.md. */
export function findCluster() {
  const { KVCTL_ENDPOINTS: endpoints, KVCTL_TOKEN_FILE: tokenFile, CREDENTIALS_DIRECTORY: directory } = env;
  if ((endpoints ?? tokenFile) === "") {
    const empty = endpoints === "" ? "KVCTL_ENDPOINTS" : "KVCTL_TOKEN_FILE";
    throw new TypeError(`${empty} is set but empty, so it names no cluster: set it, or unset it`);
  }
  if (endpoints && (endpoints.includes("kvd://") || !tokenFile)) {
    return parseFrom("KVCTL_ENDPOINTS", parseCluster, endpoints);
  }
  if (tokenFile) {
    const { urls, login } = parseFrom("KVCTL_TOKEN_FILE", readTokenFile, tokenFile);
    return { urls: endpoints ? parseFrom("KVCTL_ENDPOINTS", parseHosts, endpoints) : urls, login };
  }
  const credential = `${directory}/kvd`;
  if (directory && existsSync(credential)) return parseFrom("LoadCredential=kvd", readTokenFile, credential);
  throw new TypeError(`none of KVCTL_ENDPOINTS, KVCTL_TOKEN_FILE and LoadCredential=kvd:PATH is set: ${SOURCES}`);
}

/** @template T @param {string} source @param {(text: string) => T} parse @param {string} text */
function parseFrom(source, parse, text) {
  try {
    return parse(text);
  } catch (error) {
    throw new TypeError(`${source}: ${/** @type {Error} */ (error).message}`);
  }
}

/** @param {string} path */
function readTokenFile(path) {
  if (path.includes("kvd://")) {
    throw new TypeError("expected the path of a file, but got a connection string: put that into KVCTL_ENDPOINTS");
  }
  const data = Buffer.alloc(TOKEN_FILE_BYTES + 1);
  let length = 0;
  let file;
  try {
    file = openSync(path, "r");
    for (let count = 1; count > 0 && length < data.length; length += count) {
      count = readSync(file, data, length, data.length - length, null);
    }
  } catch (error) {
    throw new TypeError(`the file cannot be read (${/** @type {{code: string}} */ (error).code}): `
      + "check its path and its mode. In a systemd unit, pass it with LoadCredential=kvd:PATH");
  } finally {
    if (file !== undefined) closeSync(file);
  }
  if (length > TOKEN_FILE_BYTES) throw new TypeError("the file is larger than 64 KiB: check that it is the right one");
  const wide = { fffe: "utf-16le", feff: "utf-16be" }[data.toString("hex", 0, 2)];
  const text = new TextDecoder(wide).decode(data.subarray(0, length));
  if (text.includes("\0") || (wide && text.includes("\ufffd"))) {
    throw new TypeError("the file is neither UTF-8 nor whole UTF-16 with a byte order mark: save it as UTF-8");
  }
  return parseCluster(text);
}

/**
 * Takes one connection string: alone, in a line such as KVCTL_ENDPOINTS='kvd://...', or in JSON.
 * @param {string} text
 */
export function parseCluster(text) {
  const content = text.split(/[\r\n]/).filter(line => !/^\s*[#;]/.test(line))
    .map(line => line.split(",").map(part => part.trim()).join(",")).join("\n");
  const found = [...new Set(content.split("kvd://").slice(1).map(rest => rest.split(/[^!-~]|["'`;]/)[0]))];
  if (found.length > 1) throw new TypeError(`there are ${found.length} connection strings: keep one`);
  if (found.length === 0) throw new TypeError(`there is no connection string with a token: ${SOURCES}`);
  const [, secret, hosts = "", key] = /^[^:@]+:([^@]+)@(?:(.*)\/)?(.*)$/.exec(found[0]) ?? [];
  if (!secret) throw new TypeError(`the connection string has no token: ${SOURCES}`);
  const wrong = !/^[0-9a-f]{32}$/i.test(secret) ? "secret" : !/^[\w-]{43}=?$/.test(key) ? "key" : null;
  if (wrong) {
    throw new TypeError(`the ${wrong} of the connection string is truncated or malformed: `
      + "copy all of kvd://NAME:SECRET@HOSTS/KEY, as 'kvctl token create' prints it");
  }
  // Buffer.from would put the secret into a pool that other buffers expose.
  return { urls: parseHosts(hosts), login: new Login(Buffer.alloc(16, secret, "hex"), Buffer.from(key, "base64url")) };
}

/**
 * The URLs have the scheme http, because the Login brings the TLS.
 * @param {string} hosts
 */
function parseHosts(hosts) {
  return hosts.split(",").map(part => {
    const [, host, port = "7400"] = /^([\w.-]{1,253}|\[[\w:.]+])(?::(\d{1,5}))?$/.exec(part.trim()) ?? [];
    if (host && Number(port) > 0 && isUrl(`http://${host}:${port}`)) return `http://${host}:${port}`;
    throw new TypeError("write the hosts as HOST or HOST:PORT, with commas between them. A local socket does not work");
  });
}

/**
 * No message repeats a URL, which may contain a secret.
 * @param {string[]} urls
 */
export function checkUrls(urls) {
  if (urls instanceof Uint8Array) throw new TypeError('the connection string must be text: read its file with "utf8"');
  const isList = Array.isArray(urls) && urls.length > 0;
  if (isList && urls.some(url => /^kvd:/.test(url))) {
    throw new TypeError("a connection string has all hosts and the token: pass it alone, not in a list");
  }
  if (isList && urls.some(url => /^\w+:\/\/[^/]*@/.test(url))) {
    throw new TypeError("a URL must not contain a user or a password: pass the secret as the option token");
  }
  if (!isList || !urls.every(isUrl)) throw new TypeError(`the first argument is invalid: ${SOURCES}`);
}

/** @param {string} url */
function isUrl(url) {
  try {
    return /^https?:\/\//.test(url) && Boolean(new URL(url));
  } catch {
    // The error of the parser contains the URL.
    return false;
  }
}
