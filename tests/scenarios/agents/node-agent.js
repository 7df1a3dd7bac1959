'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// The scenarios' agent for Node.js. ../agent.py defines the protocol. Its argument is the package.

const { createInterface } = require('node:readline')
const { inspect } = require('node:util')
const { FirnLevel, Resources, tupleEncoding } = require(process.argv[2])

const encodings = { keyEncoding: 'buffer', valueEncoding: 'buffer' }
const variants = {
  read_only: { readOnly: true },
  reader: { reader: true },
  changes: { changeRetention: 3600000 },
  resources: { resources: new Resources({ memoryBudgetBytes: 64 << 20 }) }
}
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]()
const targets = {}
let db

async function * requests () {
  for (let line = await lines.next(); !line.done; line = await lines.next()) {
    const [command, ...words] = line.value.split(' ').map((word) => word === '-' ? undefined : Buffer.from(word.slice(1), 'hex'))
    yield [String(command), words]
    for (const word of words) word?.fill('?')
  }
}

function reply (...words) {
  const encode = (word) => 'x' + (Buffer.isBuffer(word) ? word : Buffer.from(String(word))).toString('hex')
  console.log(words.map((word) => word === undefined ? '-' : encode(word)).join(' '))
}

const describe = (value) => inspect(value, { depth: 4, showHidden: true, getters: true })
const rangeOf = (gte, lt) => lt === undefined ? { gte } : { gte, lt }

// Returns the object to call, and the options that direct the call to its target.
async function select (target, keyspace) {
  const level = keyspace === '' ? db : await db.keyspace(keyspace, encodings)
  switch (target) {
    case 'batch': return [targets.batch, { sublevel: level }]
    case 'transaction': return [targets.transaction.keyspace(level), {}]
    case 'snapshot': return [level, { snapshot: targets.snapshot }]
    default: return [level, {}]
  }
}

async function access (command, [target, keyspace, ...words]) {
  const [view, options] = await select(String(target), String(keyspace))
  const [key, value, extra] = words
  const expiring = { ...options, expireAfter: extra && Number(extra) }
  switch (command) {
    case 'get': return [await view.get(key, options)]
    case 'multi_get': return view.getMany(words, options)
    case 'scan': {
      const iterator = view.iterator({ ...options, ...rangeOf(key, value), reverse: String(extra) === 'reverse', expiry: true })
      return (await iterator.all()).flatMap(([key, value, expires]) => [key, value, Number(expires ?? 0)])
    }
    case 'put': return view.put(key, value, expiring)
    case 'delete': return view.del(key, options)
    case 'delete_range': return view.clear(rangeOf(key, value))
    case 'add': return view.add(key, BigInt(value), expiring)
    case 'append': return view.append(key, value, expiring)
    default: throw new Error(`unknown command ${command}`)
  }
}

async function serveBody (transaction) {
  targets.transaction = transaction
  reply('attempt')
  for await (const [command, words] of requests()) {
    if (command === 'return') return
    if (command === 'raise') throw new Error('gave up')
    await serve(command, words)
  }
}

async function count () {
  const increment = async (transaction) => {
    const counter = Number(await transaction.get('counter'))
    if (counter >= Number(await transaction.get('goal'))) return false
    await transaction.put('counter', String(counter + 1))
    return true
  }
  while (await db.transact(increment)) await db.add('sum', 1)
}

async function changes (sequence) {
  const words = []
  for await (const change of db.changesSince(Number(sequence))) {
    const kind = { del: 'delete', clear: 'delete_range' }[change.type] ?? change.type
    const operands = change.type === 'clear' ? [change.gte, change.lt] : [change.key, change.value ?? '']
    words.push(change.sequence, kind, change.keyspace ?? '', ...operands, Number(change.endsBatch))
    words.push(Number(change.expires ?? 0), Number(change.writeTime ?? 0))
  }
  return words
}

async function watch (sequence, prefix, wait) {
  const values = []
  for await (const change of db.changesSince(Number(sequence), { prefix, wait: Number(wait) })) {
    if (change.value.length === 0) break
    values.push(change.value)
  }
  return values
}

const commands = {
  open (location, variant) {
    db = new FirnLevel(String(location), { ...encodings, ...variants[variant], strict: true })
    return db.open()
  },
  async begin (target) {
    targets[target] = await db[target]()
    if (String(target) === 'snapshot') return [await targets.snapshot.sequence()]
  },
  close: () => db?.close(),
  describe: async () => [db.location, describe(db), describe(await db.keyspace('named'))],
  commit: (target) => String(target) === 'batch' ? targets.batch.write() : targets.transaction.commit(),
  transact: () => db.transact(serveBody, { sync: true }),
  count: (workers) => Promise.all(Array.from({ length: Number(workers) }, count)),
  start_get (key) { db.get(String(key)).catch(() => {}) },
  changes,
  watch,
  settle: async (writeId) => [await db.settle(String(writeId))],
  keyspaces: () => db.keyspaces(),
  drop_keyspace: (name) => db.dropKeyspace(String(name)),
  checkpoint: (path) => db.checkpoint(String(path)),
  backup: (path) => db.backup(String(path)),
  compact: () => db.compactRange('', Buffer.of(255)),
  verify: () => db.verify(),
  bulk_load: (...words) => db.bulkLoad(words.flatMap((key, at) => at % 2 ? [] : [[key, words[at + 1]]])),
  tuple_key: (text, number) => [tupleEncoding.encode([String(text), BigInt(number)])],
  rotate_key: (archive, archiveKey, newArchiveKey) => FirnLevel.rotateArchiveKey(String(archive), { archiveKey, newArchiveKey })
}

async function serve (command, words) {
  const result = await (command in commands ? commands[command](...words) : access(command, words))
  reply('ok', ...Array.isArray(result) ? result : [])
}

async function main () {
  for await (const [command, words] of requests()) {
    // abstract-level wraps the error of a failed open.
    await serve(command, words).catch((error) => reply('error', (error.cause ?? error).code, describe(error), error.writeId))
  }
}

main()
