'use strict'
// Node.js and Python read each other's databases. FIRN_PYTHON is an interpreter with the package.

const { execFile } = require('child_process')
const { promisify } = require('util')
const test = require('tape')
const { FirnLevel, tupleEncoding } = require('..')
const { newPath, newDatabase, contents, expiry } = require('./helpers')

const PYTHON = process.env.FIRN_PYTHON
const skip = PYTHON === undefined && 'FIRN_PYTHON is not set'

async function python (program, ...args) {
  return (await promisify(execFile)(PYTHON, ['-c', program, ...args])).stdout.trim()
}

const WRITE = `
import sys, firn
with firn.open(sys.argv[1]) as db:
    users = db.keyspace("users", compression="zstd")
    sessions = db.keyspace("sessions", expire_after=0.001)
    db.keyspace("dropped")["k"] = "v"
    db.drop_keyspace("dropped")
    db.keyspace(b"\\xff")
    db.keyspace("bytes")[b"\\x00\\xff"] = bytes(range(256)) * 1000
    with users.bulk_load() as load:
        load["loaded"] = "1"
    for _ in range(2):  # Once in a table, and once in the log.
        db.flush()
        for keyspace in db, users:
            keyspace.add("visits", 21)
            keyspace.append("log", "ab")
    db.put("brief", "1", expire_after=0.001)
    db.put("long", "1", expire_after=3600)
    with db.transaction() as transaction:
        transaction["gone"] = transaction.keyspace(users)["ännä"] = "grüß"
    db.delete_range("go", "gp")
    checkpoint, backups = sys.argv[2:]
    db.checkpoint(checkpoint)
    print(db.backup(backups))
    db.add("visits", 0)
`

test('Node.js reads what Python wrote', { skip }, async function (t) {
  const [location, checkpoint, restored] = [newPath(), newPath(), newPath()]
  await FirnLevel.restore(await python(WRITE, location, checkpoint, newPath()), restored)
  for (const [where, options] of [[location, { reader: true }], [location], [checkpoint, { readOnly: true }], [restored]]) {
    const db = new FirnLevel(where, options)
    const users = await db.keyspace('users')
    const bytes = await db.keyspace('bytes', { keyEncoding: 'hex', valueEncoding: 'buffer' })
    await expiry(db, 'brief')
    t.same(await db.keyspaces(), ['bytes', 'sessions', 'users', Buffer.from([0xff])])
    t.same(await contents(db), { log: 'abab', long: '1', visits: '42' })
    t.same(await contents(users), { loaded: '1', log: 'abab', visits: '42', ännä: 'grüß' })
    t.same([users.getSync('visits'), await users.transact(transaction => transaction.get('log'))], ['42', 'abab'])
    t.ok((await bytes.get('00ff')).equals(Buffer.from(Array.from({ length: 256_000 }, (_, i) => i % 256))))
    if (options === undefined) {
      const sessions = await db.keyspace('sessions')
      await sessions.put('k', 'v')
      await expiry(sessions, 'k')
    }
    await db.close()
  }
})

const READ = `
import json, sys, firn
location, backup, restored = sys.argv[1:]
firn.restore(backup, restored)
def contents(keyspace):
    return {key.decode(): value.decode() for key, value in keyspace.scan()}
for directory in location, restored:
    with firn.open(directory) as db:
        while "brief" in db:
            pass
        db.add("visits", 1)
        print(json.dumps([contents(db), {name: contents(db.keyspace(name)) for name in db.keyspaces()}]))
`

test('Python reads what Node.js wrote', { skip }, async function (t) {
  const db = newDatabase(t, { valueEncoding: 'json' })
  const users = await db.keyspace('üsers', { valueEncoding: 'json' })
  await db.batch([{ type: 'put', key: 'visits', value: 41 }, { type: 'put', key: 'brief', value: 1, expireAfter: 1 },
    { type: 'put', key: '1', value: { name: 'Ann' }, sublevel: users, expireAfter: 3_600_000 }])
  await db.transact(transaction => transaction.keyspace(users.sublevel('names')).put('Ann', '1'))
  const backup = await db.backup(newPath())
  await db.close()
  const expected = [{ visits: '42' }, { üsers: { 1: '{"name":"Ann"}', '!names!Ann': '1' } }]
  t.same((await python(READ, db.location, backup, newPath())).split('\n').map(line => JSON.parse(line)), [expected, expected])
})

test('tuple keys have the same bytes in Python', { skip }, async function (t) {
  const key = tupleEncoding.doubles.encode([null, true, false, 'é\0', Buffer.from([0]), 0n, -256n, 2n ** 64n - 1n, -3.5, 2])
  t.is(key.toString('hex'), await python('import firn; print(firn.tuple_key(None, True, False, "é\\0", bytes(1), 0, -256, 2**64 - 1, -3.5, 2.0).hex())'))
})
