'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Keeps encodings from changing a key or value. JavaScript puts U+FFFD in place of a lone surrogate and
// of bytes that are not UTF-8, and drops what is not hex or base64. Bounds obey the rule of keys,
// because a changed bound selects other keys.
//
// abstract-level's suite requires 'utf8' to write and read any bytes. So those that are not UTF-8 pass
// through it as a Buffer. Every other encoding of text, such as 'json', refuses to read them.

const { isUtf8 } = require('buffer')
const { inspect } = require('util')
const { invalidArgument } = require('./internal')

const LONE_SURROGATE = "has a lone surrogate, which UTF-8 cannot hold: call toWellFormed(), or pass bytes with the encoding 'buffer'"

const quote = data => inspect(data, { maxStringLength: 100, breakLength: Infinity })

// Returns the text, or the bytes if they are not UTF-8.
const textOrBytes = bytes => isUtf8(bytes) ? bytes.toString() : bytes

const isWellFormed = text => text.isWellFormed()

// Returns `data`, unless it is a string that `isValid` rejects.
function checkString (data, isValid = isWellFormed, fault = LONE_SURROGATE) {
  if (typeof data !== 'string' || isValid(data)) return data
  throw invalidArgument(`The key or value ${quote(data)} ${fault}`)
}

// String() turns a plain object, an ArrayBuffer or a promise into a name such as '[object Object]'.
function checkContent (data) {
  if (typeof data !== 'object' || data === null || ArrayBuffer.isView(data) || !/\[object \w+]/.test(data)) return data
  throw invalidArgument(`The key or value ${quote(data)} would be stored as '${data}': use the encoding 'json', or pass a string or a Uint8Array`)
}

const copyOf = view => Buffer.from(new Uint8Array(view.buffer, view.byteOffset, view.byteLength))
const bytesOrString = data => ArrayBuffer.isView(data) ? copyOf(data) : String(data)
const isHex = text => text.length % 2 === 0 && !/[^\da-f]/i.test(text)
// Decoding stops at the first padding, and drops the bits of a truncated last group.
const isBase64 = text => Buffer.from(text, 'base64').toString('base64url') ===
  text.replace(/\s/g, '').replace(/={1,2}$/, '').replaceAll('+', '-').replaceAll('/', '_')

const keysOfValues = new WeakMap()

// Takes a value that was read as text. If it came as bytes, a refusal can then name its key.
function withKey (value, key) {
  if (typeof value === 'object') keysOfValues.set(value, key)
  return value
}

function checkRead (data) {
  if (!Buffer.isBuffer(data)) return data
  const key = keysOfValues.get(data)
  throw new TypeError(key === undefined
    ? `The key ${quote(data)} is not UTF-8: read it with the keyEncoding 'buffer'`
    : `The value of the key ${quote(key)} is not UTF-8: read it with the valueEncoding 'buffer'`)
}

// Returns the methods that replace those of the encoding.
function exactMethods ({ name, format, encode, decode }) {
  if (format === 'utf8') {
    return name === 'utf8'
      ? { encode: data => ArrayBuffer.isView(data) ? textOrBytes(copyOf(data)) : checkString(encode(checkContent(data))) }
      : { encode: data => checkString(encode(data)), decode: data => decode(checkRead(data)) }
  }
  if (name === 'buffer' || name === 'view+buffer') return { encode: data => encode(checkString(checkContent(data))) }
  if (name === 'hex') return { encode: data => encode(checkString(bytesOrString(data), isHex, 'is not hex')) }
  if (name === 'base64') return { encode: data => encode(checkString(bytesOrString(data), isBase64, 'is not base64')) }
}

const exactEncodings = new WeakMap()

function exactEncoding (encoding) {
  let exact = exactEncodings.get(encoding)
  if (exact === undefined) {
    exact = Object.assign(Object.create(Object.getPrototypeOf(encoding)), encoding, exactMethods(encoding))
    exactEncodings.set(encoding, exact).set(exact, exact) // abstract-level passes it back in.
  }
  return exact
}

module.exports = { exactEncoding, checkString, textOrBytes, withKey }
