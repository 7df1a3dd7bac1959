// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/etcd_directory.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "base/check.h"
#include "cluster/takeover/bolt_file.h"
#include "cluster/takeover/etcd_members.h"
#include "cluster/takeover/etcd_records.h"
#include "cluster/takeover/etcd_wal.h"
#include "cluster/takeover/member_folder.h"
#include "env/posix_file_system.h"
#include "etcd/rpc.pb.h"

namespace firn::cluster {

namespace {

Error CannotTakeOver(const EtcdDirectory::Source& source, const std::string& why) {
  return {ErrorCode::kConflict, "cannot take over etcd's data in " + source.member_folder + ": " +
                                    why + "; nothing was changed"};
}

std::string DatabaseAloneAdvice(const EtcdDirectory::Source& source) {
  return "to take the database alone, run `firn restore " + EtcdDatabaseIn(source.member_folder) +
         " --data NEW --skip-hash-check`, and set --data-dir to NEW";
}

std::string DescribeDamage(const std::string& database, const Error& error) {
  return database + " is not a whole database: " + error.context +
         "; start Firn on the other members, and once they serve, move this member's folder "
         "`member` away and start it with --initial-cluster-state existing and an "
         "--initial-cluster that lists all members; without other members, restore a snapshot";
}

// Moves `applied` over the committed entries that the database already reflects. etcd 3.4 does not
// record an index for a lease, but the database shows whether the last grant or revocation is
// there.
Result<std::uint64_t> AdvanceApplied(const BoltFile& database, const EtcdWal& wal,
                                     std::uint64_t applied) {
  using enum EtcdWrite::Kind;
  std::map<std::uint64_t, std::vector<EtcdWrite::Kind>> by_lease;
  std::uint64_t end = std::max(applied, std::min(wal.commit, wal.last));
  for (const EtcdWrite& write : wal.writes) {
    if (write.index <= applied || write.index > end || write.kind == kMemberChange) {
      continue;
    }
    if (write.kind == kGrant || write.kind == kRevoke) {
      by_lease[write.lease].push_back(write.kind);
    } else {
      end = write.index - 1;
    }
  }
  std::set<std::uint64_t> stored;
  FIRN_TRY(database.reader.VisitBucket("lease", [&](std::string_view id, std::string_view) {
    if (by_lease.contains(FromBigEndian(id))) {
      stored.insert(FromBigEndian(id));
    }
    return Result<void>();
  }));
  const bool has_leases = std::ranges::all_of(by_lease, [&](const auto& lease) {
    const std::vector<EtcdWrite::Kind>& kinds = lease.second;
    return stored.contains(lease.first) ? std::ranges::count(kinds, kRevoke) == 0
                                        : kinds.back() == kRevoke;
  });
  return has_leases ? end : applied;
}

Result<bool> HasCorruptAlarm(const BoltFile& database) {
  bool is_raised = false;
  FIRN_TRY(database.reader.VisitBucket("alarm", [&](std::string_view key, std::string_view) {
    etcdserverpb::AlarmMember alarm;
    is_raised = is_raised || (alarm.ParseFromArray(key.data(), static_cast<int>(key.size())) &&
                              alarm.alarm() == etcdserverpb::CORRUPT);
    return Result<void>();
  }));
  return is_raised;
}

// Drops the other members if that is asked for, and checks a member that has no peers to ask.
Result<void> SettleMembers(const EtcdDirectory::Source& source, const EtcdWal& wal,
                           EtcdDirectory& etcd) {
  const auto self = etcd.members.find(etcd.self);
  if (self == etcd.members.end()) {
    return CannotTakeOver(source,
                          "this member was removed, or has not finished joining; move that folder "
                          "away and add the member again, or " +
                              DatabaseAloneAdvice(source));
  }
  if (source.is_forced) {
    self->second.wants_vote = true;
    etcd.drops_members =
        std::erase_if(etcd.members, [&](const auto& each) { return each.first != etcd.self; }) > 0;
  }
  const bool has_other_voters = std::ranges::any_of(etcd.members, [&](const auto& each) {
    return each.first != etcd.self && each.second.wants_vote;
  });
  const std::uint64_t needed = etcd.drops_members ? wal.commit : etcd.position.last_write;
  if (!has_other_voters && etcd.position.applied < needed) {
    const char* advice = etcd.drops_members
                             ? "start etcd once with --force-new-cluster, put any key, stop etcd, "
                               "then start Firn"
                             : kApplyLogAdvice;
    return CannotTakeOver(source, "its database has the log up to entry " +
                                      std::to_string(etcd.position.applied) + " of " +
                                      std::to_string(needed) + "; " + advice);
  }
  return {};
}

Result<EtcdDirectory> ReadDirectory(const EtcdDirectory::Source& source) {
  FileSystem& files = *PosixFileSystem();
  EtcdDirectory etcd{.database = EtcdDatabaseIn(source.member_folder),
                     .is_forced = source.is_forced};
  Result<BoltFile> opened = BoltFile::Open(etcd.database);
  if (const Result<void> checked = opened ? CheckEtcdRecords(*opened) : opened.error(); !checked) {
    return checked.error().code == ErrorCode::kCorruption
               ? CannotTakeOver(source, DescribeDamage(etcd.database, checked.error()))
               : checked.error();
  }
  FIRN_TRY_ASSIGN(const BoltFile database, std::move(opened));
  FIRN_TRY_ASSIGN(etcd.fingerprint, database.Fingerprint());
  FIRN_TRY_ASSIGN(const auto recorded, database.Get("meta", "consistent_index"));
  const std::uint64_t consistent = FromBigEndian(recorded.value_or(""));
  FIRN_TRY_ASSIGN(
      EtcdMembers members,
      EtcdMembers::Read(files, JoinPath(source.member_folder, "snap"), database, consistent));
  const std::string wal_directory =
      source.wal_directory.empty() ? JoinPath(source.member_folder, "wal") : source.wal_directory;
  FIRN_TRY_ASSIGN(const EtcdWal wal, ReadEtcdWal(files, wal_directory, members.index));
  if (wal.last < consistent) {
    return Error{ErrorCode::kCorruption, wal_directory + " ends before the database"};
  }
  etcd.self = {wal.member};
  etcd.is_restored = !wal.has_requests;
  etcd.position = {.cluster = wal.cluster, .last_write = consistent};
  FIRN_TRY_ASSIGN(etcd.position.applied, AdvanceApplied(database, wal, consistent));
  FIRN_TRY_ASSIGN(etcd.position.revision, database.Revision());
  for (const EtcdWrite& write : wal.writes) {
    etcd.position.last_write = std::max(etcd.position.last_write, write.index);
    members.has_v2_keys = members.has_v2_keys || write.kind == EtcdWrite::Kind::kV2Data;
    if (write.kind == EtcdWrite::Kind::kMemberChange && write.index <= etcd.position.applied) {
      members.Apply(write.member_change);
    }
  }
  if (members.has_v2_keys) {
    return CannotTakeOver(source, "it has keys of the v2 API, which Firn does not serve; " +
                                      DatabaseAloneAdvice(source));
  }
  FIRN_TRY_ASSIGN(const bool has_alarm, HasCorruptAlarm(database));
  if (has_alarm && !etcd.is_restored) {
    return CannotTakeOver(source,
                          "its CORRUPT alarm is raised, so members may differ; resolve that with "
                          "etcd and run `etcdctl alarm disarm`, or " +
                              DatabaseAloneAdvice(source));
  }
  FIRN_TRY_ASSIGN(etcd.joined_clusters, ReadJoinedClusters(source.member_folder));
  etcd.members = std::move(members.by_id);
  FIRN_TRY(SettleMembers(source, wal, etcd));
  return etcd;
}

}  // namespace

Result<EtcdDirectory> EtcdDirectory::Inspect(const Source& source) {
  Result<EtcdDirectory> etcd = ReadDirectory(source);
  if (etcd) {
    return etcd;
  }
  const Error& error = etcd.error();
  if (error.code == ErrorCode::kNotFound) {
    return CannotTakeOver(source, error.context + "; check --data-dir and --wal-dir, or " +
                                      DatabaseAloneAdvice(source));
  }
  if (error.code == ErrorCode::kCorruption) {
    return CannotTakeOver(source, error.context +
                                      "; start etcd once, which repairs what a crash leaves, or "
                                      "restore a snapshot");
  }
  return error;
}

Result<ImportSummary> EtcdDirectory::Load(StateMachine& store,
                                          const std::function<bool()>& is_stopping) const {
  FIRN_TRY_ASSIGN(const BoltFile file, BoltFile::Open(database));
  FIRN_TRY_ASSIGN(const std::string now, file.Fingerprint());
  if (now != fingerprint) {
    return Error{ErrorCode::kConflict, database + " has changed since this node started"};
  }
  Result<ImportSummary> summary = LoadSnapshot(file, store, is_stopping);
  if (!summary && summary.error().code == ErrorCode::kCorruption) {
    return Error{ErrorCode::kCorruption, database + ": " + summary.error().context};
  }
  return summary;
}

}  // namespace firn::cluster
