// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/etcd_members.h"

#include <openssl/sha.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/crc.h"
#include "base/text/hex.h"
#include "cluster/takeover/etcd_wal.h"
#include "etcd/wal.pb.h"
#include "json/json_view.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

NodeId ParseMemberId(std::string_view hex) { return {text::ParseHexNumber(hex).value_or(0)}; }

Member MemberOf(const JsonView& record) {
  Member member;
  for (const auto& [index, url] : record["peerURLs"].Items()) {
    member.peer_urls += (member.peer_urls.empty() ? "" : ",") + url.String();
  }
  const std::vector<std::string> addresses = AddressesOfUrls(member.peer_urls);
  member.peer_address = addresses.empty() ? "" : addresses.front();
  member.name = record["name"].String();
  member.wants_vote = !record["isLearner"].IsTrue();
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
  const JsonView store = JsonView::Parse(snapshot.v2_store());
  const JsonView top = store["Root"]["Children"];
  EtcdMembers members{.index = name.index, .has_v2_keys = !top["1"]["Children"].Items().empty()};
  for (const auto& item : top["0"]["Children"]["members"]["Children"].Items()) {
    const auto record = [&item](const char* key) {
      return JsonView::Parse(item.second["Children"][key]["Value"].String());
    };
    Member& member = members.by_id[ParseMemberId(item.first)] = MemberOf(record("raftAttributes"));
    member.name = MemberOf(record("attributes")).name;
  }
  return members;
}

}  // namespace

Result<EtcdMembers> EtcdMembers::Read(FileSystem& files, const std::string& snap_directory,
                                      const BoltFile& database, std::uint64_t applied) {
  EtcdMembers members{.index = applied};
  FIRN_TRY(database.reader.VisitBucket("members", [&](std::string_view id, std::string_view text) {
    members.by_id[ParseMemberId(id)] = MemberOf(JsonView::Parse(text));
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
  const JsonView record = JsonView::Parse(change.json());
  const Member member = MemberOf(record);
  const auto known = by_id.find(id);
  const bool has_free_urls = std::ranges::none_of(by_id, [&](const auto& other) {
    const std::vector<std::string> urls = SplitAddresses(member.peer_urls);
    const std::vector<std::string> taken = SplitAddresses(other.second.peer_urls);
    return other.first != id && std::ranges::find_first_of(urls, taken) != urls.end();
  });
  if (change.type() == MemberChange::REMOVE) {
    by_id.erase(id);
  } else if (record["isPromote"].IsTrue()) {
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

}  // namespace firn::cluster
