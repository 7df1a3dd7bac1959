'use strict'

const fs = require('fs')
const os = require('os')
const path = require('path')
const test = require('tape')
const { FirnLevel } = require('..')

const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'firn-level-'))
test.onFinish(() => fs.rmSync(folder, { recursive: true }))
let count = 0

const newPath = () => path.join(folder, String(++count))

// Returns a new database, which closes after the test.
function newDatabase (t, options) {
  const db = new FirnLevel(newPath(), options)
  t.teardown(() => db.close())
  return db
}

// Resolves to the error with which the promise or function fails, or to {}.
async function failure (work) {
  try {
    await (typeof work === 'function' ? work() : work)
    return {}
  } catch (error) {
    return error
  }
}

const codeOf = async work => (await failure(work)).code
const contents = async level => Object.fromEntries(await level.iterator().all())

// Resolves once the key has expired.
async function expiry (level, key) {
  while (await level.has(key));
}

module.exports = { newPath, newDatabase, failure, codeOf, contents, expiry }
