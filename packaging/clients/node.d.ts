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
declare module "node:os" {
  export function hostname(): string;
}
declare module "node:process" {
  export function emitWarning(warning: string): void;
}
declare module "node:http" {
  export class Agent {
    constructor(options: { keepAlive: boolean; maxFreeSockets: number; ca?: string | Uint8Array });
  }
  export interface Response {
    statusCode: number;
    headers: Record<string, string | undefined>;
    on(event: "data", listener: (part: Uint8Array) => void): Response;
    on(event: "end", listener: () => void): Response;
    on(event: "error", listener: (error: Error) => void): Response;
  }
  export interface Request {
    reusedSocket: boolean;
    on(event: "response", listener: (response: Response) => void): Request;
    on(event: "socket", listener: (socket: { once(event: string, listener: () => void): void }) => void): Request;
    on(event: "error", listener: (error: Error) => void): Request;
    end(body: Uint8Array): void;
    destroy(error: Error): void;
  }
  export function request(url: string, options: { method: string; headers: object; agent: Agent }): Request;
}
declare module "node:https" {
  export { Agent, request } from "node:http";
}
