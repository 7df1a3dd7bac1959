'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Copies arguments that are read after their call has returned, when the caller may have reused them.

const { isDeepStrictEqual } = require('util')

const BOUNDS = ['gt', 'gte', 'lt', 'lte']
const ENTRY = ['key', 'value']

// Copies a Buffer or another view, with its type. Returns anything else as it is.
function copyBytes (value) {
  if (!ArrayBuffer.isView(value)) return value
  if (value instanceof DataView) return new DataView(value.buffer.slice(value.byteOffset, value.byteOffset + value.byteLength))
  return Uint8Array.prototype.slice.call(value) // A Buffer's own slice() does not copy.
}

// Copies views, dates, arrays and plain objects deeply. Instances of other classes may have private
// state, so they are shared.
function copyData (value, copies = new Map()) {
  if (typeof value !== 'object' || value === null) return value
  if (copies.has(value)) return copies.get(value)
  const prototype = Object.getPrototypeOf(value)
  if (prototype === Date.prototype) return new Date(value)
  if (prototype !== Array.prototype && prototype !== Object.prototype) return copyBytes(value)
  const copy = Array.isArray(value) ? Object.assign(value.slice(), value) : { ...value }
  copies.set(value, copy)
  for (const name of Object.keys(copy)) copy[name] = copyData(copy[name], copies)
  return copy
}

// Returns the object with copies of the named properties, or itself if none of them needs one.
function copyProperties (object, names, copy = copyBytes) {
  let result = object
  for (const name of names) {
    const value = object?.[name]
    const copied = copy(value)
    if (!Object.is(copied, value)) result = { __proto__: Object.getPrototypeOf(object), ...result, [name]: copied }
  }
  return result
}

const copyBounds = options => copyProperties(options, BOUNDS)
const copyEntry = operation => copyProperties(operation, ENTRY)

// Returns a function that gives the arguments as they are now. One that has not changed by then keeps
// its identity, on which hooks and encodings may rely.
function saveArguments (args) {
  const copies = copyData(args)
  return () => args.map((argument, i) => isDeepStrictEqual(argument, copies[i]) ? argument : copies[i])
}

module.exports = { copyBytes, copyData, copyProperties, copyBounds, copyEntry, saveArguments }
