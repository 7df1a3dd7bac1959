'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// add() and append(). abstract-level knows only puts and deletes, so a merge passes through it as a
// marked put, and gets its own type back for the native module and for events.

const { copyBytes } = require('./copies')
const { invalidArgument } = require('./internal')
const { checkNoHooks, checkNoOverrides } = require('./overrides')
const { checkString } = require('./text')

const kMerge = Symbol('merge')

const isMerge = operation => operation?.type === 'add' || operation?.type === 'append'

function toOperand ({ type, value }) {
  if (type === 'append') {
    if (typeof value === 'string' || value instanceof Uint8Array) return copyBytes(checkString(value))
    throw invalidArgument('append() takes a string or a Uint8Array')
  }
  if (Number.isSafeInteger(value) || (typeof value === 'bigint' && BigInt.asIntN(64, value) === value)) return BigInt(value)
  throw invalidArgument('add() takes a safe integer, or a bigint that fits in 64 bits with its sign')
}

// A hook or an overridden method would take the merge for a put.
function markMerge (level, operation) {
  if (!isMerge(operation)) return operation
  const { type } = operation
  checkNoHooks(level, `${type}()`)
  checkNoOverrides(level, `${type}()`)
  return { ...operation, type: 'put', value: '', valueEncoding: 'utf8', [kMerge]: { type, value: toOperand(operation) } }
}

function unmarkMerge (operation) {
  if (operation[kMerge] === undefined) return operation
  const { [kMerge]: merge, valueEncoding, encodedValue, ...rest } = operation
  return { ...rest, ...merge }
}

module.exports = { isMerge, markMerge, unmarkMerge }
