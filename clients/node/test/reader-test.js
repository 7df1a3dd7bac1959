'use strict'
// Readers, which follow a writer in another process.

const { spawn } = require('child_process')
const { once } = require('events')
const fs = require('fs')
const os = require('os')
const path = require('path')
const readline = require('readline')
const { setImmediate } = require('timers/promises')
const test = require('tape')
const { FirnLevel } = require('..')

const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'firn-level-'))
test.onFinish(() => fs.rmSync(folder, { recursive: true }))

const WRITER = `
  const { FirnLevel } = require(${JSON.stringify(path.join(__dirname, '..'))})
  const db = new FirnLevel(process.argv[1], { writeBufferSize: 1 << 14 })
  db.get('a').then(async function (last) {
    for (let number = Number(last ?? 0) + 1; ; number++) {
      await db.batch(['a', 'b'].map(key => ({ type: 'put', key, value: String(number) })))
      console.log(number)
    }
  })`

const failure = (promise) => promise.then(() => ({}), error => error.cause ?? error)

test('a reader follows a process across kills', async function (t) {
  const location = path.join(folder, 'killed')
  let reader
  for (let life = 0; life < 2; life++) {
    const writer = spawn(process.execPath, ['-e', WRITER, location], { stdio: ['ignore', 'pipe', 'inherit'] })
    let checked = 0
    for await (const acknowledged of readline.createInterface({ input: writer.stdout })) {
      reader ??= new FirnLevel(location, { reader: true })
      await reader.catchUp()
      const [a, b] = await reader.getMany(['a', 'b'])
      if (a !== b || Number(a) < Number(acknowledged) || ++checked === 300) break
    }
    writer.kill('SIGKILL')
    await once(writer, 'exit')
    t.is(checked, 300)
  }
  t.is(reader.readerStatus().error, undefined)
  await reader.close()
})

test('a reader polls unless told not to, and keeps its snapshots', async function (t) {
  const location = path.join(folder, 'polls')
  const writer = new FirnLevel(location)
  await writer.put('key', 'old')
  const polling = new FirnLevel(location, { reader: true })
  const manual = new FirnLevel(location, { reader: true, pollInterval: 0 })
  await Promise.all([polling.open(), manual.open()])
  const snapshot = polling.snapshot()
  await writer.put('key', 'new')
  await writer.compactRange('a', 'z')
  while (polling.getSync('key') !== 'new') await setImmediate()
  t.is(await polling.get('key', { snapshot }), 'old')
  t.same([await manual.get('key'), manual.readerStatus().sequence], ['old', 1])
  await manual.catchUp({ timeout: 60_000 })
  t.same([await manual.get('key'), manual.readerStatus().sequence], ['new', 2])

  await writer.close()
  await FirnLevel.destroy(location)
  t.is((await failure(manual.catchUp())).code, 'FIRN_NOT_FOUND')
  t.is(manual.readerStatus().error.code, 'FIRN_NOT_FOUND')
  await Promise.all([polling.close(), manual.close()])
})

test('a reader refuses misuse', async function (t) {
  const location = path.join(folder, 'misuse')
  t.is((await failure(new FirnLevel(location, { reader: true }).open())).code, 'FIRN_NOT_FOUND')
  t.notOk(fs.existsSync(location))
  const writer = new FirnLevel(location)
  t.is((await failure(writer.catchUp())).code, 'FIRN_INVALID_ARGUMENT')
  t.throws(() => writer.readerStatus(), /not a reader/)
  t.ok(await failure(new FirnLevel(location, { reader: true, pollInterval: '4' }).open()) instanceof TypeError)
  const reader = new FirnLevel(location, { reader: true })
  t.is((await failure(reader.put('key', 'value'))).code, 'LEVEL_READONLY')
  t.ok(await failure(reader.catchUp({ timeout: -1 })) instanceof TypeError)
  await Promise.all([reader.catchUp(), reader.close(), writer.close()])
  t.is((await failure(reader.catchUp())).code, 'LEVEL_DATABASE_NOT_OPEN')
})
