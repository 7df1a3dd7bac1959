// SPDX-License-Identifier: Apache-2.0
#include "server/takeover/etcd_members.h"

#include <openssl/sha.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <initializer_list>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/crc.h"
#include "base/text/hex.h"
#include "etcd/wal.pb.h"
#include "replica/membership_rules.h"
#include "server/takeover/etcd_wal.h"

namespace firn::server {

namespace {

using nlohmann::json;

// Returns null if there is no such field.
const json& FieldAt(const json& object, std::initializer_list<const char*> path) {
  static const json none;
  const json* at = &object;
  for (const char* name : path) {
    const auto found = at->find(name);
    at = found == at->end() ? &none : &*found;
  }
  return *at;
}

std::string TextOf(const json& value) { return value.is_string() ? value.get<std::string>() : ""; }

json ParseJson(std::string_view text) { return json::parse(text, nullptr, false); }

NodeId ParseMemberId(std::string_view hex) { return {text::ParseHexNumber(hex).value_or(0)}; }

Member MemberOf(const json& record) {
  Member member;
  for (const json& url : FieldAt(record, {"peerURLs"})) {
    member.peer_urls += (member.peer_urls.empty() ? "" : ",") + TextOf(url);
  }
  const std::vector<std::string> addresses = AddressesOfUrls(member.peer_urls);
  member.peer_address = addresses.empty() ? "" : addresses.front();
  member.name = TextOf(FieldAt(record, {"name"}));
  member.wants_vote = FieldAt(record, {"isLearner"}) != true;
  return member;
}

Result<EtcdMembers> ReadSnapshotFile(FileSystem& files, const EtcdFileName& name) {
  FIRN_TRY_ASSIGN(const std::string bytes, ReadWholeFile(files, name.path));
  etcd_wal::SnapshotFile file;
  etcd_wal::SnapshotFile::Snapshot snapshot;
  if (!file.ParseFromString(bytes) || bytes.empty() || file.checksum() != Crc32c(file.snapshot()) ||
      !snapshot.ParseFromString(file.snapshot())) {
    return Error{ErrorCode::kCorruption, name.path + " does not match its checksum"};
  }
  const json store = ParseJson(snapshot.v2_store());
  const json& top = FieldAt(store, {"Root", "Children"});
  EtcdMembers members{.index = name.index, .has_v2_keys = !FieldAt(top, {"1", "Children"}).empty()};
  for (const auto& item : FieldAt(top, {"0", "Children", "members", "Children"}).items()) {
    const auto record = [&item](const char* key) {
      return ParseJson(TextOf(FieldAt(item.value(), {"Children", key, "Value"})));
    };
    Member& member = members.by_id[ParseMemberId(item.key())] = MemberOf(record("raftAttributes"));
    member.name = MemberOf(record("attributes")).name;
  }
  return members;
}

}  // namespace

Result<EtcdMembers> EtcdMembers::Read(FileSystem& files, const std::string& snap_directory,
                                      const BoltFile& database, std::uint64_t applied) {
  EtcdMembers members{.index = applied};
  FIRN_TRY(database.reader.VisitBucket("members", [&](std::string_view id, std::string_view text) {
    members.by_id[ParseMemberId(id)] = MemberOf(ParseJson(text));
    return Result<void>();
  }));
  FIRN_TRY_ASSIGN(const auto version, database.Get("meta", "storageVersion"));
  if (version && !members.by_id.empty()) {
    return members;
  }
  FIRN_TRY_ASSIGN(const auto snapshots, ListEtcdFiles(files, snap_directory, ".snap"));
  if (snapshots.empty()) {
    return EtcdMembers();  // The log begins by adding the members.
  }
  if (snapshots.back().index > applied) {
    return Error{ErrorCode::kCorruption, snapshots.back().path + " is newer than the database"};
  }
  return ReadSnapshotFile(files, snapshots.back());
}

void EtcdMembers::Apply(const std::string& member_change) {
  using etcd_wal::MemberChange;
  MemberChange change;
  if (!change.ParseFromString(member_change) || change.member() == 0) {
    return;
  }
  const NodeId id{change.member()};
  const json record = ParseJson(change.json());
  const Member member = MemberOf(record);
  const auto known = by_id.find(id);
  const bool has_free_urls = std::ranges::none_of(by_id, [&](const auto& other) {
    const std::vector<std::string> urls = SplitAddresses(member.peer_urls);
    const std::vector<std::string> taken = SplitAddresses(other.second.peer_urls);
    return other.first != id && std::ranges::find_first_of(urls, taken) != urls.end();
  });
  if (change.type() == MemberChange::REMOVE) {
    by_id.erase(id);
  } else if (FieldAt(record, {"isPromote"}) == true) {
    if (known != by_id.end()) {
      known->second.wants_vote = true;
    }
  } else if (change.type() != MemberChange::UPDATE && has_free_urls) {
    by_id.emplace(id, member);
  } else if (known != by_id.end() && has_free_urls) {
    known->second.peer_urls = member.peer_urls;
    known->second.peer_address = member.peer_address;
  }
}

NodeId InitialMemberId(const Member& member, const std::string& token) {
  std::vector<std::string> urls = SplitAddresses(member.peer_urls);
  std::ranges::sort(urls);
  std::string text;
  for (const std::string& url : urls) {
    text += url;
  }
  text += token;
  std::string sum(SHA_DIGEST_LENGTH, '\0');
  SHA1(reinterpret_cast<const unsigned char*>(text.data()), text.size(),
       reinterpret_cast<unsigned char*>(sum.data()));
  return {FromBigEndian(sum)};
}

}  // namespace firn::server
