'use strict'
// An iterator returns every entry, or fails.

const test = require('tape')
const { kNative } = require('../lib/internal')
const { newDatabase, failure } = require('./helpers')

const puts = count => Array.from({ length: count }, (_, i) => ({ type: 'put', key: i.toString(36), value: '' }))

test('a page may have more entries than a call may have arguments', async function (t) {
  const db = newDatabase(t)
  await db.open()
  await db.batch(puts(150_000))
  t.is((await db.keys().nextv(150_000)).length, 150_000)
})

test('a page size beyond 32 bits does not end the iterator', async function (t) {
  const db = newDatabase(t)
  await db.batch(puts(2))
  for (const size of [2 ** 32, 2 ** 32 + 1, Number.MAX_VALUE]) t.same(await db.keys().nextv(size), ['0', '1'])
})

test('a retry after a failed read skips no entries', async function (t) {
  const db = newDatabase(t)
  await db.batch(puts(4))
  const scan = db[kNative].scan({ keys: true, keyEncoding: 'utf8' })
  const error = new Error('a value is too long for a string')
  const errors = [error]
  const next = scan.next.bind(scan)
  Object.defineProperty(scan, 'next', { value: size => next(size).then(page => errors.length > 0 ? Promise.reject(errors.pop()) : page) })
  Object.defineProperty(db[kNative], 'scan', { value: () => scan })
  const keys = db.keys()
  for (const read of [() => keys.nextv(2), () => keys.nextv(2), () => keys.next()]) t.is(await failure(read), error)
  keys.seek('1')
  t.same(await keys.all(), ['1', '2', '3'])
})
