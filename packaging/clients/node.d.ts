// What kvd.mjs imports, for './build.sh lint'. Not every package of Node comes with its types.
declare module "node:buffer" {
  export const Buffer: {
    concat(parts: Uint8Array[]): Uint8Array;
    from(data: string | Uint8Array, encoding?: "base64"): Uint8Array & { toString(encoding: "base64"): string };
  };
}
declare module "node:crypto" {
  export function randomUUID(): string;
}
declare module "node:dns" {
  type Answer = (failure: (Error & { code?: string }) | null, addresses: { address: string; family: number }[]) => void;
  const dns: { ADDRCONFIG: number; lookup(host: string, options: { all: true; hints: number }, answer: Answer): void };
  export default dns;
}
declare module "node:net" {
  export function isIP(text: string): number;
}
declare module "node:os" {
  export function uptime(): number;
  export function hostname(): string;
}
declare module "node:process" {
  export const platform: string;
  export function emitWarning(warning: string): void;
}
declare module "node:http" {
  export class Agent {
    constructor(options: { keepAlive: boolean; maxFreeSockets: number; timeout: number; ca?: string | Uint8Array });
    freeSockets: Record<string, Socket[]>;
  }
  export interface Socket {
    once(event: string, listener: () => void): void;
    end(): void;
    unref(): void;
    destroy(): void;
  }
  export type Lookup = (
    host: string, options: { all?: boolean },
    answer: (failure: Error | null, found?: string | object[], family?: number) => void,
  ) => void;
  export interface Response {
    statusCode: number;
    headers: Record<string, string | undefined>;
    on(event: "data", listener: (part: Uint8Array) => void): Response;
    on(event: "end", listener: () => void): Response;
    on(event: "error", listener: (error: Error) => void): Response;
  }
  export interface Request {
    reusedSocket: boolean;
    destroyed: boolean;
    socket: Socket;
    on(event: "upgrade", listener: (response: Response, socket: Socket) => void): Request;
    on(event: "response", listener: (response: Response) => void): Request;
    on(event: "socket", listener: (socket: Socket) => void): Request;
    on(event: "error", listener: (error: Error) => void): Request;
    end(body: Uint8Array): void;
    destroy(error: Error): void;
  }
  export function request(url: string, options: { method: string; headers: object; agent: Agent }): Request;
}
declare module "node:https" {
  export { Agent, request } from "node:http";
}
