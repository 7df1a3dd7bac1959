'use strict'
// Tests environment teardown during an operation, and two copies of the library in one process.
// Failures here crash the process, so each program runs in its own.

const { execFile } = require('child_process')
const fs = require('fs')
const os = require('os')
const path = require('path')
const test = require('tape')

const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'firn-level-'))
test.onFinish(() => fs.rmSync(folder, { recursive: true }))

const PACKAGE = JSON.stringify(path.join(__dirname, '..'))
const OPERATIONS = {
  get: 'db.get("a")',
  getSync: 'db.getSync("a")',
  getMany: 'db.getMany(["a", "b"])',
  put: 'db.put("b", "x".repeat(1000))',
  'put with sync': 'db.put("b", "x", { sync: true })',
  batch: 'db.batch([{ type: "put", key: "b", value: "2" }, { type: "del", key: "c" }])',
  clear: 'db.clear({ gt: "b", limit: 2 })',
  iterator: 'db.iterator().all()',
  snapshot: 'db.get("a", { snapshot: db.snapshot() })',
  compactRange: 'db.compactRange("a", "z")',
  approximateSize: 'db.approximateSize("a", "z")',
  keyspace: 'db.keyspace("k").then((keyspace) => keyspace.put("a", "1").then(() => keyspace.close()))',
  transact: 'db.transact(async (transaction) => transaction.put("b", String(await transaction.keys().all())))',
  'abandoned transaction': 'db.transaction().then((transaction) => transaction.iterator().next())',
  verify: 'db.verify()',
  'open and close': 'db.close().then(() => db.open())',
  catchUp: '(globalThis.reader ??= new FirnLevel(location, { reader: true })).catchUp()',
  listArchive: 'FirnLevel.listArchive(location + "-none").catch(() => {})',
  destroy: 'FirnLevel.destroy(location + "-other")',
  'failing get': 'db.get("a", { valueEncoding: "json" }).catch(() => {})'
}

// Runs a program with FirnLevel and `location` in scope, and reports its output on failure.
function run (t, program) {
  const location = fs.mkdtempSync(path.join(folder, 'db-'))
  const start = `const { FirnLevel } = require(${PACKAGE}); const location = ${JSON.stringify(location)};`
  return new Promise((resolve) => execFile(process.execPath, ['--expose-gc', '-e', start + program], { timeout: 300000 },
    (error, stdout, stderr) => {
      t.is(error ? `${error.signal || error.code}: ${stderr.slice(-1000)}` : stdout, 'right\n')
      resolve()
    }))
}

// Returns the source of a worker that keeps many operations in flight once it reports ready.
// One round completes first, so that an operation that fails does so in every run.
function worker (operation, end) {
  return `
    const { FirnLevel } = require(${PACKAGE})
    const { parentPort, workerData: location } = require('worker_threads')
    const db = new FirnLevel(location, { createIfMissing: true })
    const round = () => Promise.all(Array.from({ length: 20 }, async () => ${operation}))
    async function use () {
      for (;;) {
        await round()
        await new Promise(setImmediate)
      }
    }
    db.put('a', '1').then(round).then(() => {
      for (let i = 0; i < 10; i++) use()
      parentPort.postMessage('ready')
      ${end}
    })`
}

const ENDS = {
  'worker.terminate()': '',
  'process.exit() of a worker': 'setImmediate(() => process.exit(0))',
  'an uncaught error in a worker': 'setImmediate(() => { throw new Error("uncaught") })'
}

for (const [name, end] of Object.entries(ENDS)) {
  const workers = Object.entries(OPERATIONS).map(([operation, code]) => [operation, worker(code, end)])
  test(`${name} during any operation stops only the worker`, (t) => run(t, `
    const { Worker } = require('worker_threads')
    async function main () {
      for (const [operation, code] of ${JSON.stringify(workers)}) {
        console.error(operation) // After a crash, the last line names the culprit.
        const worker = new Worker(code, { eval: true, workerData: location })
        const exit = new Promise((resolve) => worker.once('exit', resolve))
        worker.on('error', (error) => { if (error.message !== 'uncaught') throw error })
        await new Promise((resolve) => worker.once('message', resolve))
        if (${end === ''}) await worker.terminate()
        await exit
        const db = new FirnLevel(location)
        if (await db.get('a') !== '1') throw new Error('the key is gone')
        await db.close()
      }
      console.log('right')
    }
    main()`))
}

test('a process may exit while operations are in flight', (t) => run(t, `
  const db = new FirnLevel(location)
  const uses = [${Object.values(OPERATIONS).map((code) => `async () => ${code}`).join(', ')}]
  db.put('a', '1').then(() => {
    for (let i = 0; i < 100; i++) for (const use of uses) use().catch(() => {})
    console.log('right')
    process.exit(0)
  })`))

test('handles that outlive their database finish or report that they are closed', (t) => run(t, `
  async function main () {
    let db = new FirnLevel(location)
    await db.put('a', '1')
    const kept = [db.iterator(), db.snapshot(), db.sublevel('x'), db.keys()]
    const late = [kept[0].next(), db.get('a', { snapshot: kept[1] }), db.put('b', '2'), kept[3].all()]
    await db.close()
    db = undefined
    global.gc()
    const closed = [kept[0].next(), kept[2].get('a'), kept[3].next()]
    await Promise.allSettled(late)
    const codes = (await Promise.allSettled(closed)).map((each) => each.reason?.code)
    if (codes.some((code) => !/NOT_OPEN/.test(code))) throw new Error(codes.join())
    await new FirnLevel(location).open()
    console.log('right')
  }
  main()`))

// standard cannot parse `await using`, so this program is a string too.
test('await using discards a transaction that was not committed', (t) => run(t, `
  async function main () {
    await using db = new FirnLevel(location)
    async function write (key, commits) {
      await using transaction = await db.transaction()
      await transaction.put(key, '1')
      if (commits) await transaction.commit()
      return transaction
    }
    await write('a', true)
    const code = await (await write('b', false)).commit().catch((error) => error.code)
    const keys = await db.keys().all()
    console.log(code === 'FIRN_TRANSACTION_NOT_OPEN' && keys.join() === 'a' ? 'right' : [code, keys])
  }
  main()`))

test('an abandoned transaction is discarded, and one that is in use is not', (t) => run(t, `
  async function collectUntil (isDone) {
    while (!isDone()) {
      global.gc()
      await new Promise(setImmediate)
    }
  }
  async function main () {
    const db = new FirnLevel(location)
    await db.put('a', '1')
    let released = 0
    const detachResource = db.detachResource
    db.detachResource = function (resource) {
      released += resource.constructor.name === 'TransactionState'
      detachResource.call(this, resource)
    }
    const abandon = (use) => db.transaction().then(use)
    const view = await abandon((transaction) => transaction.keyspace(db))
    const iterator = await abandon((transaction) => transaction.keys())
    await abandon((transaction) => transaction.put('lost', ''))
    await db.transact(async (transaction) => {
      await transaction.put('b', '2')
      transaction = undefined
      await collectUntil(() => released >= 2)
    })
    const seen = [await view.get('a'), await iterator.all(), await db.keys().all()].join(' ')
    if (seen !== '1 a a,b') throw new Error(seen)
    await db.close()
    await db.open()
    console.log('right')
  }
  main()`))

test('a keyspace works after its database is unreachable, and reports a drop in any call', (t) => run(t, `
  async function main () {
    const kept = await new FirnLevel(location + '-other').keyspace('k')
    global.gc()
    await kept.put('a', '1')
    const db = new FirnLevel(location)
    for (const end of [() => db.dropKeyspace('k'), () => db.close()]) {
      const keyspace = await db.keyspace('k')
      await keyspace.put('a', '1')
      const [transaction, snapshot] = [await keyspace.transaction(), keyspace.snapshot()]
      const uses = [() => keyspace.get('a', { snapshot }), () => keyspace.put('b', '2'), () => keyspace.iterator().all(),
        () => transaction.put('c', '3'), () => transaction.keys().all(), () => db.keyspace('l'), () => db.backup(location + '-backups'),
        () => keyspace.transact(async (each) => each.put('a', await each.get('a') + '1')), () => keyspace.compactRange('a', 'z')]
      const round = () => uses.flatMap((use) => Array.from({ length: 3 }, async () => use()))
      const results = await Promise.allSettled([...round(), end(), ...round(), transaction.commit()])
      const odd = results.find(({ reason }) => reason && !/NOT_OPEN|NOT_FOUND|CONFLICT/.test(reason.code))
      if (odd) throw odd.reason
      global.gc()
    }
    await db.open()
    console.log('right')
  }
  main()`))

test('two copies of the library work in one process', (t) => run(t, `
  const fs = require('fs')
  const module_ = require('path').join(${PACKAGE}, 'prebuilds', process.platform + '-' + process.arch, 'firn.node')
  fs.copyFileSync(module_, location + '.node')
  const { Database } = require(location + '.node')
  async function main () {
    const db = new FirnLevel(location)
    await db.put('a', '1')
    const other = new Database()
    const keys = await other.open(location + '-other', { createIfMissing: true })
    await Promise.all(Array.from({ length: 100 }, (_, i) => Promise.all([db.put('k' + i, '1'), keys.put('k' + i, '2')])))
    if (await db.get('k7') !== '1' || await keys.get('k7', undefined, true, true) !== '2') throw new Error('mixed up')
    const locked = await new Database().open(location, {}).catch((error) => error.code)
    if (locked !== 'LEVEL_LOCKED') throw new Error(locked)
    await Promise.all([db.close(), other.close()])
    console.log('right')
  }
  main()`))

test('writes through temporary handles reach the keyspaces that they name', (t) => run(t, `
  async function main () {
    const db = new FirnLevel(location)
    const transaction = await db.transaction()
    const batch = db.batch()
    const names = ['a', 'b', 'c']
    for (const name of names) {
      batch.put('batch', name, { sublevel: await db.keyspace(name) })
      await db.keyspace(name).then((keyspace) => transaction.keyspace(keyspace).put('transaction', name).then(() => keyspace.close()))
      global.gc()
      await new Promise(setImmediate)
    }
    await Promise.all([batch.write(), transaction.commit()])
    const seen = await Promise.all(names.map(async (name) => (await db.keyspace(name)).values().all()))
    console.log(seen.join(' ') === 'a,a b,b c,c' ? 'right' : seen)
  }
  main()`))

test("calls do not need libuv's threads", (t) => run(t, `
  const fs = require('fs')
  async function main () {
    const pipe = location + '-pipe'
    require('child_process').execFileSync('mkfifo', [pipe])
    for (let i = 0; i < 4; i++) fs.open(pipe, 'r', () => {}) // Each blocks a thread until the pipe has a writer.
    const db = new FirnLevel(location + '/new/db', { archive: location + '-archive' })
    await Promise.all([db.put('a', '1'), db.get('a'), db.keys().all(), db.syncArchive(), db.verify(), db.transact((view) => view.get('a'))])
    await db.close()
    fs.openSync(pipe, 'w')
    console.log('right')
  }
  main()`))

test('a worker ends while it waits for an archive that fails', (t) => run(t, `
  const worker = new (require('worker_threads').Worker)(\`
    const fs = require('fs')
    const { parentPort, workerData: location } = require('worker_threads')
    const archive = location + '-archive'
    fs.symlinkSync(fs.mkdtempSync(archive), archive)
    const db = new (require(${PACKAGE}).FirnLevel)(location, { archive, archiveCloseTimeout: 1 })
    db.syncArchive().then(async () => {
      fs.symlinkSync('/dev/null', archive + '-broken')
      fs.renameSync(archive + '-broken', archive)
      await db.put('a', '1')
      db.syncArchive({ timeout: 3_600_000 })
      await db.syncArchive({ timeout: 1 }).catch(() => parentPort.postMessage('waiting'))
    })\`, { eval: true, workerData: location })
  worker.on('message', () => worker.terminate().then(() => new FirnLevel(location, { readOnly: true }).get('a')).then(() => console.log('right')))`))
