// An Express application with the recipes of the manual, for web.py. It prints its port.

import { EventEmitter, once } from "node:events";
import express from "express";
import { rateLimit } from "./rate-limit.mjs";
import { sessions } from "./sessions.mjs";

const gate = new EventEmitter();
const app = express();
app.get("/limited", rateLimit("limited", 3, 3_600_000), (_, response) => response.send("admitted"));
app.get("/other", rateLimit("other", 1, 3_600_000), (_, response) => response.send("admitted"));
app.get("/resume", (_, response) => response.send(String(gate.emit("resume"))));
app.use(sessions("a secret", 3_600_000));
app.get("/login", (request, response, next) => {
  // Passport also copies the old session into the new one.
  const old = { ...request.session };
  request.session.regenerate(error => {
    if (error) return next(error);
    Object.assign(request.session, { cart: "empty" }, old);
    response.send("welcome");
  });
});
app.get("/logout", (request, response, next) => request.session.destroy(error => error ? next(error) : response.end()));
app.get("/remember", (request, response) => {
  request.session.cookie.maxAge = 30 * 86_400_000;
  response.end();
});
app.get("/cart", async (request, response) => {
  if (request.query.pause) {
    console.log("paused");
    await once(gate, "resume");
  }
  if (request.query.item) request.session.cart = request.query.item;
  response.send(request.session.cart ?? "nobody");
});
const server = app.listen(0, "127.0.0.1", () => console.log(server.address().port));
