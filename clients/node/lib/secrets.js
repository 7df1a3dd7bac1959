'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Removes the password and the token from a location. A program may log the location because the
// open has failed, so this must also work for a URL that the library refuses.

const HOST = /^\s*(([\w.-]+|\[[\w:.%-]+\])(:\d{1,5})?)?\s*$/
const SOCKET_PATH = /^\s*\/[^=]*$/
const KEYSPACE = /^[\w.~%\u0080-\uffff-]*$/
const KEYSPACE_PARAMETER = /[?&]\s*keyspace\s*=\s*([^&\s]+)\s*(?:&|$)/i
// A URL with another scheme, or a cluster's URL with a damaged '://'.
const OTHER_URL = /^([^:/@=]*:\/\/|[\s'"]*firn(?:s|\+unix)?(?::\/?|\/\/))(.*)$/is
const SECRET = /:.*@|token=|password=/is

function namesHosts (place) {
  const [, hosts, keyspace] = /^([^/]*)\/?(.*)$/s.exec(place.replace(/[/\s]+$/, ''))
  return hosts.split(',').every(host => HOST.test(host)) && KEYSPACE.test(keyspace)
}

// Keeps only the hosts or the socket, and the keyspace, and those only if they are well-formed.
function clusterUrlWithoutSecrets (url) {
  const [, scheme, rest] = /^(.*?:\/\/)(.*)$/s.exec(url)
  const place = rest.split('?')[0].slice(rest.lastIndexOf('@') + 1)
  if (!(/unix/i.test(scheme) ? SOCKET_PATH.test(place) : namesHosts(place))) return scheme
  const [, keyspace] = KEYSPACE_PARAMETER.exec(rest.slice(rest.lastIndexOf('@') + 1)) ?? []
  return scheme + place + (keyspace && KEYSPACE.test(keyspace) ? `?keyspace=${keyspace}` : '')
}

function withoutSecrets (location, isClusterUrl) {
  if (isClusterUrl) return clusterUrlWithoutSecrets(location)
  const [, scheme, rest] = OTHER_URL.exec(location) ?? []
  return scheme !== undefined && SECRET.test(rest) ? scheme : location
}

module.exports = { withoutSecrets }
