/** What remains of an error message in logs and traces. */
import { expect, test } from "vitest";
import { redactPayload } from "../../../../src/peer/api/messages/redaction.ts";

const mail = JSON.stringify({
  to: "ann@example.org",
  via: "smtp",
  total: 587,
  refund: 503,
  client: "192.168.100.7",
  lastError: "ECONNREFUSED",
  body: "Your request failed: the connection to our redis server timed out. See https://www.example.com/help",
});

test.each([
  "ECONNREFUSED smtp.example.org",
  "Error: connect ECONNREFUSED smtp.example.org:465",
  "connect ETIMEDOUT 192.168.100.25:465",
  "connect ECONNREFUSED red:6379",
  "getaddrinfo ENOTFOUND smtp.example.de",
  "could not reach mx1.example.org.",
  "request to https://api.example.com/v1/send failed",
  "Request failed with status code 503",
  "Connection timed out",
])("an error that only shares words with the payload is not redacted: %s", (message) => {
  expect(redactPayload(message, mail)).toBe(message);
});

test.each([
  ["550 no mailbox ann@example.org at smtp.example.org", mail, "550 no mailbox [payload] at smtp.example.org"],
  ["blocked 192.168.100.7", mail, "blocked [payload]"],
  ["ECONNREFUSED hooks.acme.com:443", '{"url":"https://Hooks.Acme.com/t0ken"}', "ECONNREFUSED [payload]:443"],
  ["ENOTFOUND acme-ltd.example.org", '{"tenant":"acme-ltd"}', "ENOTFOUND [payload].example.org"],
  ["ENOTFOUND jo-li.example.org", '{"tenant":"jo-li"}', "ENOTFOUND [payload].example.org"],
  ["ENOTFOUND mx.acme-ltd.com", '{"tenant":"acme-ltd","to":"ann@acme-ltd.com"}', "ENOTFOUND mx.[payload].com"],
  ["POST https://9f8e7d6c.m.example.net", '{"token":"Bearer 9f8e7d6c"}', "POST https://[payload].m.example.net"],
  ["ENOTFOUND janedoe.example.com", "user=janedoe&x=1", "ENOTFOUND [payload].example.com"],
  ["ENOTFOUND janedoe.com", "user=janedoe&x=1", "ENOTFOUND [payload].com"],
  ["ENOTFOUND acme.example.org", '{"to":"ann@acme.com"}', "ENOTFOUND [payload].example.org"],
  ["no user john.doe.dev", '{"u":"john.doe"}', "no user [payload].dev"],
  ["no user john.doe.dev", '{"name":"john doe"}', "no user [payload].dev"],
  ["bad code at db.internal:54321", '{"pin":"54321"}', "bad code at db.internal:[payload]"],
  ["ECONNREFUSED smtp.example.org:587", mail, "ECONNREFUSED smtp.example.org:[payload]"],
  ["ECONNRESET zoe was cut off", '{"name":"zoe miller"}', "ECONNRESET [payload] was cut off"],
  ["no file zoe.miller.pdf", '{"name":"zoe miller"}', "no file [payload].pdf"],
  ["GET https://api.example.com/?key=s3cret", '{"key":"s3cret"}', "GET https://api.example.com/?key=[payload]"],
  ["cannot use smtp://app:p@ss@smtp.example.org", mail, "cannot use smtp://app:***@smtp.example.org"],
])("values of the payload and passwords are hidden: %s", (message, payload, expected) => {
  expect(redactPayload(message, payload)).toBe(expected);
});
