// SPDX-License-Identifier: Apache-2.0
//
// People paste passwords and paths without encoding them, so any "@" may or may not end the
// credentials. The parser tries each, and accepts the URL if exactly one reading is well-formed.
// A guess could take part of a password for a host, which name servers and error messages then see.
//
// Readings with a keyspace after the hosts count only if there is no other. They would make some
// URLs ambiguous whose password or file has a "/", and those must keep their meaning.
#include "client/database/cluster_url.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "base/check.h"
#include "base/duration.h"
#include "base/text/ascii.h"
#include "base/text/byte_size.h"
#include "base/text/percent.h"
#include "client/calls/endpoint_text.h"
#include "env/url.h"

namespace firn::client {
namespace {

constexpr std::size_t kNowhere = std::string_view::npos;
constexpr std::size_t kUrlBytesMax = 32'768;
constexpr std::chrono::hours kUrlTimeoutMax{24 * 365};

struct UrlParameter {
  std::string name;
  std::string value;
  std::string_view encoded;
};

enum class KeyspacePath : std::uint8_t { kRefused, kAllowed };

struct UrlReading {
  ClusterUrl url;
  std::vector<UrlParameter> parameters{};
};

Error InvalidUrl(const std::string& problem) {
  return {ErrorCode::kInvalidArgument, "invalid cluster URL: " + problem};
}

// Trims the items, and leaves out empty ones.
std::vector<std::string_view> SplitUrlList(std::string_view list, char separator) {
  std::vector<std::string_view> items;
  while (!list.empty()) {
    const std::string_view item = list.substr(0, list.find(separator));
    list.remove_prefix(std::min(item.size() + 1, list.size()));
    if (!text::Trim(item).empty()) {
      items.push_back(text::Trim(item));
    }
  }
  return items;
}

// A stray "%" shows that the text was never encoded.
std::string DecodeUrlPart(std::string_view part) {
  return text::PercentDecode(part).value_or(std::string(part));
}

// The transport decodes an endpoint, as gRPC does.
std::string EncodeEndpoint(const std::string& endpoint) {
  return DecodeUrlPart(endpoint) == endpoint ? endpoint : text::PercentEncodeUrl(endpoint, "/:[]");
}

bool IsWordWith(std::string_view word, std::string_view punctuation) {
  return !word.empty() && std::ranges::all_of(word, [punctuation](char c) {
    const char lower = text::LowerCaseOf(c);
    return (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') ||
           punctuation.find(c) != kNowhere;
  });
}

// Detects a secret that a wrong separator has joined to another part.
bool HasSecretParameter(std::string_view part) {
  const std::string lower = text::LowerCase(part);
  return lower.find("token=") != kNowhere || lower.find("password=") != kNowhere;
}

// Later errors quote paths.
bool IsQuotablePath(std::string_view path) {
  return !HasSecretParameter(path) && path.find("-----BEGIN") == kNowhere &&
         path.find('\0') == kNowhere;
}

// Output shows a keyspace's name, and an open creates it. So punctuation must be encoded: it is
// more likely to belong to a misplaced secret or address.
std::optional<std::string> ParseKeyspaceName(std::string_view encoded) {
  const auto is_plain = [](char c) {
    return static_cast<unsigned char>(c) >= 0x80 || IsWordWith({&c, 1}, "-._~%");
  };
  return !encoded.empty() && std::ranges::all_of(encoded, is_plain) ? text::PercentDecode(encoded)
                                                                    : std::nullopt;
}

// Returns the hosts. They keep a path that is no keyspace's name.
std::string_view TakeKeyspacePath(std::string_view place, ClusterUrl& url) {
  place = text::TrimRight(place, "/ ");
  const std::size_t slash = place.find('/');
  if (slash == kNowhere || slash == 0) {
    return place;
  }
  url.keyspace = ParseKeyspaceName(place.substr(slash + 1)).value_or("");
  return url.keyspace.empty() ? place : place.substr(0, slash);
}

// A host has fewer characters than an endpoint may, so that part of a password rarely passes as
// one.
std::optional<std::string> ParseHostAndPort(std::string_view item) {
  const std::optional<HostAndPort> address = SplitHostAndPort(item);
  if (!address || !IsWordWith(address->host, item.starts_with('[') ? "[]:.%-_" : ".-_")) {
    return std::nullopt;
  }
  std::string host(address->host);
  if (const std::size_t zone = host.find("%25"); zone != kNowhere) {
    host.erase(zone + 1, 2);
  }
  const std::uint16_t port = address->port == 0 ? kDefaultPort : address->port;
  return EncodeEndpoint(host + ":" + std::to_string(port));
}

Result<void> ParseHosts(std::string_view hosts, ClusterUrl& url) {
  hosts = text::TrimRight(hosts, "/ ");
  for (std::size_t number = 1; const std::string_view item : SplitUrlList(hosts, ',')) {
    const std::string place = "address " + std::to_string(number++);
    if (item.find('/') != kNowhere) {
      return InvalidUrl(place +
                        " has a path or a scheme: write firn://host1,host2, or firn+unix:///path "
                        "for a socket; a keyspace follows the last host, as in "
                        "firn://host1,host2/name, with its punctuation percent-encoded");
    }
    const std::optional<std::string> endpoint = ParseHostAndPort(item);
    if (!endpoint) {
      return InvalidUrl(place + " is malformed: write host, host:port or [IPv6 address]:port");
    }
    if (std::ranges::find(url.endpoints, *endpoint) == url.endpoints.end()) {
      url.endpoints.push_back(*endpoint);
    }
  }
  if (url.endpoints.empty()) {
    return InvalidUrl("it names no host: write firn://host1,host2");
  }
  return {};
}

Result<void> ParseSocketPath(std::string_view encoded, ClusterUrl& url) {
  const std::string path = DecodeUrlPart(text::TrimRight(text::Trim(encoded), "/"));
  const bool has_credentials = encoded.find('@', encoded.find(':')) != kNowhere;
  if (!path.starts_with('/') || has_credentials || !IsQuotablePath(path)) {
    return InvalidUrl(
        "the socket's path is malformed: write firn+unix://[user:password@]/absolute/path");
  }
  url.endpoints.push_back(EncodeEndpoint("unix://" + path));
  return {};
}

Result<void> ParseCredentials(std::string_view credentials, ClusterUrl& url) {
  const std::size_t colon = credentials.find(':');
  if (credentials.find(",firn") != kNowhere && credentials.find("://") != kNowhere) {
    return InvalidUrl("it is a list of URLs: write firn://user:password@host1,host2");
  }
  const std::string_view user = text::Trim(credentials.substr(0, colon));
  if (colon == kNowhere || user.empty() || user.find_first_of("/?[") != kNowhere ||
      HasSecretParameter(credentials)) {
    return InvalidUrl("the part before \"@\" is not user:password; write any other \"@\" as %40");
  }
  url.user = DecodeUrlPart(user);
  url.password = DecodeUrlPart(credentials.substr(colon + 1));
  return {};
}

// `at` is the end of the credentials, or kNowhere.
Result<UrlReading> ReadUrlAt(const UrlParts& parts, std::size_t at, KeyspacePath path) {
  UrlReading reading{
      .url = {.has_tls = parts.scheme == "firns", .is_unix = parts.scheme == "firn+unix"}};
  std::string_view rest = parts.rest;
  if (at != kNowhere) {
    FIRN_TRY(ParseCredentials(rest.substr(0, at), reading.url));
    rest.remove_prefix(at + 1);
  }
  const std::string_view place = rest.substr(0, rest.find('?'));
  if (reading.url.is_unix) {
    FIRN_TRY(ParseSocketPath(place, reading.url));
  } else {
    FIRN_TRY(
        ParseHosts(path == KeyspacePath::kAllowed ? TakeKeyspacePath(place, reading.url) : place,
                   reading.url));
  }
  rest.remove_prefix(std::min(place.size() + 1, rest.size()));
  for (const std::string_view item : SplitUrlList(rest, '&')) {
    const std::size_t equals = item.find('=');
    const std::string_view name = text::Trim(item.substr(0, equals));
    if (equals == kNowhere || !IsWordWith(name, ".-_")) {
      return InvalidUrl("a parameter is malformed: write ?name=value&name=value");
    }
    const std::string_view encoded = text::Trim(item.substr(equals + 1));
    reading.parameters.push_back({text::LowerCase(name), DecodeUrlPart(encoded), encoded});
  }
  return reading;
}

Result<UrlReading> FindOnlyReading(const UrlParts& parts, KeyspacePath path) {
  Result<UrlReading> found = ReadUrlAt(parts, kNowhere, path);
  for (std::size_t at = parts.rest.find('@'); at != kNowhere; at = parts.rest.find('@', at + 1)) {
    Result<UrlReading> reading = ReadUrlAt(parts, at, path);
    if (found && reading) {
      return InvalidUrl(
          "it is ambiguous: inside a password, path or parameter, write \"@\" as %40 and \"?\" as "
          "%3F");
    }
    if (!found) {
      found = std::move(reading);
    }
  }
  return found;
}

Result<UrlReading> ChooseReading(const UrlParts& parts) {
  Result<UrlReading> reading = FindOnlyReading(parts, KeyspacePath::kRefused);
  return reading ? std::move(reading) : FindOnlyReading(parts, KeyspacePath::kAllowed);
}

Result<void> SetUrlKeyspace(std::string_view encoded, ClusterUrl& url) {
  if (!url.keyspace.empty()) {
    return InvalidUrl("it names a keyspace twice: remove one");
  }
  url.keyspace = ParseKeyspaceName(encoded).value_or("");
  if (url.keyspace.empty()) {
    return InvalidUrl(
        "the keyspace's name is empty or malformed: percent-encode its punctuation, and separate "
        "parameters with \"&\"");
  }
  return {};
}

Result<void> SetMirrorParameter(const UrlParameter& parameter, remote::MirrorSettings& mirror) {
  constexpr std::chrono::milliseconds kLagMin{10};  // Each third of it costs a read of a quorum.
  constexpr std::uint64_t kMemoryMin = std::uint64_t{4} << 20;
  constexpr std::uint64_t kMemoryMax = std::uint64_t{16} << 40;
  if (parameter.name == "mirror_prefix") {
    mirror.prefix = parameter.value;
  } else if (parameter.name == "mirror_memory") {
    const std::optional<std::uint64_t> bytes = text::ParseSize(parameter.value);
    if (!bytes || *bytes < kMemoryMin || *bytes > kMemoryMax) {
      return InvalidUrl("mirror_memory is not between 4MiB and 16TiB: use a value like 1GiB");
    }
    mirror.memory_bytes = bytes;
  } else {
    const auto lag = ParseDuration(parameter.value, DurationSyntax::kSeconds, kUrlTimeoutMax);
    if (!lag || *lag < kLagMin) {
      return InvalidUrl(
          "mirror is not between 10ms and 365d: give the lag that reads may have, as in mirror=1s");
    }
    mirror.lag = *lag;
  }
  return {};
}

Result<void> SetUrlParameter(const UrlParameter& parameter, std::size_t number, ClusterUrl& url) {
  const auto& [name, value, encoded] = parameter;
  if (name == "keyspace") {
    return SetUrlKeyspace(encoded, url);
  }
  if (name == "mirror" || name == "mirror_prefix" || name == "mirror_memory") {
    return SetMirrorParameter(parameter, url.mirror ? *url.mirror : url.mirror.emplace());
  }
  if (name == "timeout") {
    const auto timeout = ParseDuration(value, DurationSyntax::kSeconds, kUrlTimeoutMax);
    if (!timeout || timeout->count() == 0) {
      return InvalidUrl("the timeout is not between 1ms and 365d: use a value like 500ms or 10s");
    }
    url.timeout = *timeout;
    url.has_timeout = true;
    return {};
  }
  if (name == "open_timeout") {
    const auto timeout = ParseDuration(value, DurationSyntax::kSeconds, kUrlTimeoutMax);
    if (!timeout) {
      return InvalidUrl("open_timeout is not between 0 and 365d: use a value like 30s");
    }
    url.open_timeout = *timeout;
    return {};
  }
  if (name == "token") {
    url.token = text::Trim(value);
    const auto is_printable = [](char c) { return c >= ' ' && c <= '~'; };
    if (url.token.empty() || !std::ranges::all_of(url.token, is_printable)) {
      return InvalidUrl("the token is empty or malformed: get one with `firn etcd token`");
    }
    return {};
  }
  if (name != "ca" && name != "cert" && name != "key") {
    return InvalidUrl("parameter " + std::to_string(number) +
                      " is unknown: use timeout, token, ca, cert or key, or keyspace or "
                      "open_timeout, or mirror, mirror_prefix or mirror_memory");
  }
  if (!url.has_tls) {
    return InvalidUrl("ca, cert and key need TLS: write firns://");
  }
  if (value.empty() || !IsQuotablePath(value)) {
    return InvalidUrl(name + " is not a path: name a PEM file, and separate parameters with \"&\"");
  }
  (name == "ca" ? url.ca_file : name == "cert" ? url.certificate_file : url.key_file) = value;
  return {};
}

}  // namespace

Result<ClusterUrl> ParseClusterUrl(std::string_view location) {
  const std::optional<UrlParts> parts = SplitAtScheme(location);
  if (!parts ||
      (parts->scheme != "firn" && parts->scheme != "firns" && parts->scheme != "firn+unix")) {
    return InvalidUrl("it must start with firn://, firns:// or firn+unix://");
  }
  if (location.size() > kUrlBytesMax) {
    return InvalidUrl("it exceeds the limit of " + std::to_string(kUrlBytesMax) + " bytes");
  }
  FIRN_TRY_ASSIGN(UrlReading reading, ChooseReading(*parts));
  ClusterUrl& url = reading.url;
  std::set<std::string_view> names;
  for (const UrlParameter& parameter : reading.parameters) {
    FIRN_TRY(SetUrlParameter(parameter, names.size() + 1, url));
    if (!names.insert(parameter.name).second) {
      return InvalidUrl("it sets " + parameter.name + " twice: remove one");
    }
  }
  if (url.mirror && !names.contains("mirror")) {
    return InvalidUrl("mirror_prefix and mirror_memory need a lag: add mirror=1s");
  }
  if (!url.user.empty() && !url.token.empty()) {
    return InvalidUrl("it has both a password and a token: remove one");
  }
  if (url.certificate_file.empty() != url.key_file.empty()) {
    return InvalidUrl("a client certificate needs both cert and key, which may name one file");
  }
  return std::move(url);
}

}  // namespace firn::client
