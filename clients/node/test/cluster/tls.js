'use strict'
// Node.js has its own OpenSSL, with the same symbols as the one that the module uses.

const tls = require('tls')
const test = require('tape')
const { FirnLevel } = require('../..')
const { failure } = require('../helpers')

const { FIRN_URL } = process.env

test("firns:// works beside Node.js's own TLS, and checks the server", async function (t) {
  t.ok(tls.createSecureContext())
  const db = new FirnLevel(FIRN_URL)
  t.teardown(() => db.close())
  await db.put('user:1', 'Alice')
  t.is(await db.get('user:1'), 'Alice')
  t.match((await failure(new FirnLevel(FIRN_URL.replace(/ca=[^&]*&/, '')).open())).cause.message, /certificate/)
  t.ok(tls.createSecureContext())
})
