// SPDX-License-Identifier: Apache-2.0
#include "server/founding_rules.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "env/posix_file_system.h"
#include "replica/identity.h"
#include "replica/node_directory.h"

namespace firn::server {

// --- Founding rules.

namespace {

using Kind = ProbeResult::Kind;

// Whether `other` is first in its own list, which must then differ from ours.
bool IsFirstInOwnList(const ProbeResult& other) {
  return !other.awaited_addresses.empty() && other.awaited_addresses.front() == other.address;
}

}  // namespace

BootstrapDecision Decide(const std::vector<ProbeResult>& probes, const std::string& directory,
                         bool has_timed_out) {
  const auto any = [&](const auto& holds) { return std::ranges::any_of(probes, holds); };
  if (any([](const ProbeResult& other) { return other.kind == Kind::kMember; })) {
    return BootstrapDecision::kJoin;
  }
  if (probes.empty() || probes.front().kind != Kind::kSelf) {
    return BootstrapDecision::kWait;
  }
  // If two nodes each head their own list, the smaller directory id founds and the other joins.
  if (any([&](const ProbeResult& other) {
        return other.kind == Kind::kWaiting && IsFirstInOwnList(other) &&
               other.directory < directory;
      })) {
    return BootstrapDecision::kWait;
  }
  const bool all_wait =
      !any([](const ProbeResult& other) { return other.kind == Kind::kUnreachable; });
  return all_wait || has_timed_out ? BootstrapDecision::kCreate : BootstrapDecision::kWait;
}

// --- Founding from --initial-cluster.

Result<std::vector<Member>> ParseInitialCluster(const std::string& text) {
  std::vector<Member> members;
  for (const std::string& entry : SplitAddresses(text)) {
    const std::size_t equals = entry.find('=');
    const std::string name = entry.substr(0, equals);
    const std::string url = equals == std::string::npos ? "" : entry.substr(equals + 1);
    const std::vector<std::string> address = AddressesOfUrls(url);
    if (address.empty() || name.find('\n') != std::string::npos) {
      return Error{ErrorCode::kInvalidArgument, "--initial-cluster: write '" + Printable(entry) +
                                                    "' as name=http(s)://host:port"};
    }
    const auto is_taken = [&](const Member& other) {
      return other.name != name && IsAtAnyOf(other, url);
    };
    if (std::ranges::any_of(members, is_taken)) {
      return Error{ErrorCode::kInvalidArgument,
                   "--initial-cluster has the duplicate url " + url + ": give each member its own"};
    }
    const auto known = std::ranges::lower_bound(members, name, {}, &Member::name);
    if (known != members.end() && known->name == name) {
      known->peer_urls += "," + url;
    } else {
      members.insert(known, {.directory = {},
                             .peer_address = address.front(),
                             .client_address = {},
                             .peer_urls = url,
                             .name = name,
                             .wants_vote = true});
    }
  }
  return members;
}

bool MayFound(const std::string& name, const Deferrals& waiting, std::size_t cluster_size) {
  std::set<std::string> supporters;
  for (const auto& [other, defers_to] : waiting) {  // Smaller names come first.
    if (other == name ? defers_to.empty() : supporters.contains(defers_to)) {
      supporters.insert(other);
    }
  }
  return 2 * supporters.size() > cluster_size;
}

// --- The JOIN and ADDRESSES files.

namespace {

constexpr std::string_view kAddressesFileName = "ADDRESSES";

// Skips lines without a value.
std::map<std::string, std::string> ParseLines(std::string_view text) {
  std::map<std::string, std::string> values;
  while (!text.empty()) {
    const std::size_t end = text.find('\n');
    const std::string_view line = text.substr(0, end);
    text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
    if (const std::size_t blank = line.find(' '); blank != std::string_view::npos) {
      values[std::string(line.substr(0, blank))] = line.substr(blank + 1);
    }
  }
  return values;
}

}  // namespace

Result<std::optional<JoinAttempt>> ReadJoinFile(const std::string& directory) {
  const std::string path = JoinPath(directory, kJoinFileName);
  const Result<std::string> text = ReadWholeFile(*PosixFileSystem(), path);
  if (!text) {
    if (text.error().code == ErrorCode::kNotFound) {
      return std::optional<JoinAttempt>();
    }
    return text.error();
  }
  auto values = ParseLines(*text);
  JoinAttempt attempt{.directory = 0,
                      .join_list = values["through"],
                      .client_address = values["client"],
                      .peer_address = values["peer"],
                      .defers_to = values["defers-to"]};
  const std::string& id = values["directory"];
  const auto [end, error] =
      std::from_chars(id.data(), id.data() + id.size(), attempt.directory, 16);
  if (error != std::errc() || end != id.data() + id.size() || attempt.directory == 0 ||
      attempt.join_list.empty() || attempt.client_address.empty() || attempt.peer_address.empty()) {
    return Error{ErrorCode::kCorruption,
                 path + ": invalid join state; delete the data directory and join again"};
  }
  return std::optional(std::move(attempt));
}

Result<void> WriteJoinFile(const std::string& directory, const JoinAttempt& attempt) {
  Result<void> made = PosixFileSystem()->CreateDirectory(directory);
  if (!made && made.error().code != ErrorCode::kAlreadyExists) {
    return made;
  }
  return ReplaceFile(JoinPath(directory, kJoinFileName),
                     "directory " + FormatId(attempt.directory) + "\nthrough " + attempt.join_list +
                         "\nclient " + attempt.client_address + "\npeer " + attempt.peer_address +
                         (attempt.defers_to.empty() ? "" : "\ndefers-to " + attempt.defers_to) +
                         "\n");
}

Result<void> DeleteJoinFile(const std::string& directory) {
  Result<void> deleted = PosixFileSystem()->Delete(JoinPath(directory, kJoinFileName));
  if (!deleted && deleted.error().code == ErrorCode::kNotFound) {
    return {};
  }
  return deleted;
}

Result<ServerAddresses> FormerAddresses(const std::string& directory) {
  const auto text = ReadWholeFile(*PosixFileSystem(), JoinPath(directory, kAddressesFileName));
  auto values = ParseLines(text ? *text : "");
  ServerAddresses former{values["client"], values["peer"], values["http"], values["etcd"]};
  if (former.client.empty()) {
    FIRN_TRY_ASSIGN(const std::optional<JoinAttempt> attempt, ReadJoinFile(directory));
    if (attempt) {
      former.client = attempt->client_address;
      former.peer = attempt->peer_address;
    }
  }
  return former;
}

Result<void> WriteAddressesFile(const std::string& directory, const ServerAddresses& addresses) {
  return ReplaceFile(JoinPath(directory, kAddressesFileName),
                     "client " + addresses.client + "\npeer " + addresses.peer + "\nhttp " +
                         addresses.http + "\netcd " + addresses.etcd + "\n");
}

std::string WithFormerPort(const std::string& address, const std::string& bound) {
  const std::size_t colon = address.rfind(':');
  const std::size_t former = bound.rfind(':');
  if (colon == std::string::npos || former == std::string::npos || address.substr(colon) != ":0") {
    return address;
  }
  return address.substr(0, colon) + bound.substr(former);
}

std::string AdvertisedOr(const std::string& advertised, const std::string& bound) {
  return advertised.empty() ? bound : WithFormerPort(advertised, bound);
}

}  // namespace firn::server
