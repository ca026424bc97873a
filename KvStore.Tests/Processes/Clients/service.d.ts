// What the service of the guide uses of Node. Not every package of Node comes with its types.
declare const process: { once(event: "SIGTERM", listener: () => void): void };
declare module "node:events" {
  export function once(target: EventTarget, event: string, options: { signal: AbortSignal }): Promise<unknown[]>;
}
declare module "node:fs" {
  export function readFileSync(path: string): Uint8Array;
  export function readFileSync(path: string, encoding: "utf8"): string;
}
declare module "node:timers/promises" {
  export function setTimeout<T>(ms: number, value: T, options: { signal: AbortSignal }): Promise<T>;
}
