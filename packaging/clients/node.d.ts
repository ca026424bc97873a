// What kvd.mjs imports, for './build.sh lint'. Not every package of Node comes with its types.
declare module "node:crypto" {
  export function randomUUID(): string;
}
declare module "node:os" {
  export function hostname(): string;
}
