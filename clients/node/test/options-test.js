'use strict'
// Every row of the table of options is an option here.

const fs = require('fs')
const os = require('os')
const path = require('path')
const test = require('tape')
const { FirnLevel } = require('..')

const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'firn-options-'))
test.onFinish(() => fs.rmSync(folder, { recursive: true }))

const read = file => fs.readFileSync(path.join(process.env.FIRN_SOURCE ?? path.join(__dirname, '../../..'), file), 'utf8')
const ROWS = read('tests/compat/options.golden').split('----')[1].trim().split('\n').map(line => line.split(' '))
const VALUE_OF = { boolean: text => text === 'true', enum: String, string: String }
const LENIENT = ['createIfMissing', 'errorIfExists'] // abstract-level makes them booleans.
const archive = path.join(folder, 'store')
const WAYS = {
  all: ['plain', { inMemory: true }],
  archive: ['db', { archive }],
  reader: ['db', { reader: true }],
  archive_reader: ['cache', { reader: true, archive }]
}

const camelCase = name => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase())

// Resolves to the message of the failure, or to ''.
function open (scope, options) {
  const [location, way] = WAYS[scope]
  const db = new FirnLevel(path.join(folder, location), { ...way, ...options })
  return db.open().then(() => db.close()).then(() => '', error => error.cause.message)
}

test('each option takes values of its type', async function (t) {
  t.is(await open('archive'), '')
  for (const [row, type, scope, initial, ...allowed] of ROWS) {
    const name = camelCase(row)
    for (const text of type === 'enum' ? allowed : [initial]) {
      t.is(await open(scope, { [name]: text === '-' ? undefined : (VALUE_OF[type] ?? Number)(text) }), '', name)
    }
    if (scope === 'all') t.is(await open(scope, { [name]: null }), '', name)
    t.match(await open(scope, { [name]: {} }), LENIENT.includes(name) ? /^$/ : RegExp(`^The option '${name}' must be`))
    if (type !== 'enum' && allowed.length > 0) { // The message shows what the engine has received.
      const excess = Number(allowed[1]) + 1000
      const value = type === 'string' ? Buffer.alloc(excess) : excess
      t.match(await open(scope, { [name]: value }), RegExp(`option ${row} is ${excess}\\b`))
    }
  }
})

test('index.d.ts declares each option', async function (t) {
  const declarations = read('clients/node/index.d.ts')
  const missing = ROWS.map(([row]) => camelCase(row)).filter(name => !declarations.includes(`  ${name}?: `))
  t.same(missing, ['createIfMissing', 'errorIfExists'], 'abstract-level declares these')
})

test('a size loses its fraction, as in classic-level', async function (t) {
  t.is(await open('all', { memoryBudgetBytes: 1e9 / 3, cacheSize: 1 }), '')
  t.match(await open('all', { writeBufferSize: 5.5 }), /memtable_bytes is 5,/)
})

test('a size may be a bigint, and a string may be bytes', async function (t) {
  t.match(await open('all', { tableBytes: 2n ** 64n - 1n }), /table_bytes is 18446744073709551615,/)
  t.match(await open('all', { tableBytes: 2n ** 64n }), /'tableBytes' must be/)
  const cache = path.join(folder, 'elsewhere')
  t.is(await open('archive_reader', { cacheDirectory: Buffer.from(cache) }), '')
  t.ok(fs.existsSync(cache))
})

test('compression selects the codec, and a database in memory creates no folder', async function (t) {
  const location = path.join(folder, 'memory')
  for (const [compression, shrinks] of [[false, false], ['none', false], [true, true], ['zstd', true], ['dense', true]]) {
    const db = new FirnLevel(location, { inMemory: true, compression })
    await db.batch([...Array(100).keys()].map(i => ({ type: 'put', key: `k${i}`, value: 'x'.repeat(1000) })))
    await db.compactRange('a', 'z')
    t.is(await db.approximateSize('a', 'z') < 50_000, shrinks)
    await db.close()
  }
  t.notOk(fs.existsSync(location))
})

test('a restore takes options', async function (t) {
  const restored = FirnLevel.restoreArchive(archive, path.join(folder, 'restored'), {}, { backgroundThreads: 1025 })
  t.match(await restored.catch(error => error.message), /background_threads is 1025/)
})
