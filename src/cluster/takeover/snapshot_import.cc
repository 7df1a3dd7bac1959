// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/snapshot_import.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/random.h"
#include "cluster/takeover/etcd_records.h"
#include "etcd/auth.pb.h"
#include "etcd/kv.pb.h"
#include "etcd/lease.pb.h"
#include "etcd/rows.h"
#include "replica/node/node_directory.h"

namespace firn::cluster {

namespace {

// Batch size of one import command.
constexpr std::size_t kImportBatchBytes = std::size_t{512} << 10;
constexpr std::size_t kImportBatchKeys = 2'000;

// etcd can list a range twice, and then grants both kinds. Its older releases also store
// permissions without a key, which grant nothing.
std::vector<authpb::Permission> EffectivePermissions(const authpb::Role& role) {
  std::vector<authpb::Permission> permissions;
  std::map<std::pair<std::string_view, std::string_view>, std::size_t> positions;
  for (const authpb::Permission& stored : role.keypermission()) {
    if (stored.key().empty()) {
      continue;
    }
    const auto [at, is_new] =
        positions.try_emplace({stored.key(), stored.range_end()}, permissions.size());
    if (is_new) {
      permissions.push_back(stored);
    } else if (permissions[at->second].permtype() != stored.permtype()) {
      permissions[at->second].set_permtype(authpb::Permission::READWRITE);
    }
  }
  return permissions;
}

class SnapshotImporter {
 public:
  SnapshotImporter(const ImportTarget& target, const BoltFile& snapshot, std::uint64_t compacted)
      : target_(target), snapshot_(snapshot), compacted_(compacted) {}

  Result<void> Run(std::uint64_t revision_bump) {
    FIRN_TRY(target_.apply(etcd::Import{.begins = true, .revisions = {}}));
    FIRN_TRY(VisitEtcdChanges(snapshot_, std::bind_front(&SnapshotImporter::AddChange, this)));
    FIRN_TRY(Flush(compacted_ >= last_revision_ ? compacted_ : 0));
    if (revision_bump != 0) {
      compacted_ = last_revision() + revision_bump;
      FIRN_TRY(Flush(compacted_));
    }
    // Import leases after keys. If a lease expired mid-import, its later keys would never expire.
    FIRN_TRY(ImportBucket<leasepb::Lease>("lease"));
    return ImportUsers();
  }

  std::uint64_t key_count() const { return key_count_; }
  std::uint64_t last_revision() const { return std::max(last_revision_, compacted_); }

 private:
  // One change in a buffered revision.
  struct Key {
    bool is_delete = false;
    mvccpb::KeyValue value;
  };
  struct Revision {
    std::uint64_t number = 0;
    std::vector<Key> keys;
  };

  template <typename Message>
  Result<void> ImportBucket(const std::string& bucket) {
    return snapshot_.reader.VisitBucket(bucket, [&](std::string_view, std::string_view value) {
      Message message;
      return message.ParseFromArray(value.data(), static_cast<int>(value.size()))
                 ? ImportRecord(message)
                 : Error{ErrorCode::kCorruption, "malformed record in bucket " + bucket};
    });
  }

  Result<void> ImportRecord(const leasepb::Lease& lease) {
    return target_.apply(etcd::Grant{.lease = static_cast<std::uint64_t>(lease.id()),
                                     .seconds = static_cast<std::uint64_t>(lease.ttl())});
  }

  Result<void> AddChange(std::uint64_t revision, bool is_delete, mvccpb::KeyValue& record) {
    if (revision != last_revision_) {
      const bool ends_compacted = compacted_ >= last_revision_ && compacted_ < revision;
      if (ends_compacted && compacted_ > 0) {
        FIRN_TRY(Flush(compacted_));
      } else if (bytes_ > kImportBatchBytes || keys_ > kImportBatchKeys) {
        FIRN_TRY(Flush(0));
      }
      pending_.push_back({.number = revision, .keys = {}});
      last_revision_ = revision;
      last_bytes_ = 0;
    }
    bytes_ += record.ByteSizeLong();
    ++keys_;
    ++key_count_;
    last_bytes_ += record.ByteSizeLong();
    pending_.back().keys.push_back({.is_delete = is_delete, .value = std::move(record)});
    return pending_.size() > 1 && bytes_ > kImportBatchBytes ? FlushEarlierRevisions()
                                                             : Result<void>();
  }

  // A revision that fits into one request may not fit together with others.
  Result<void> FlushEarlierRevisions() {
    Revision last = std::move(pending_.back());
    pending_.pop_back();
    keys_ -= last.keys.size();
    FIRN_TRY(Flush(0));
    bytes_ = last_bytes_;
    keys_ = last.keys.size();
    pending_.push_back(std::move(last));
    return {};
  }

  // A revision is sent in a single request, however many keys it deleted.
  Error WithAdviceOnSize(Error error) const {
    error.context += "; revision " + std::to_string(pending_.back().number) + " changes " +
                     std::to_string(pending_.back().keys.size()) +
                     " keys: " + target_.advice_on_size;
    return error;
  }

  Result<void> Flush(std::uint64_t compacted) {
    etcd::Import import{
        .revisions = {}, .compacted = compacted, .marks_undone_puts = target_.is_offline};
    for (const Revision& revision : pending_) {
      import.revisions.push_back({.number = revision.number, .keys = {}});
      for (const Key& key : revision.keys) {
        import.revisions.back().keys.push_back(
            {.is_delete = key.is_delete,
             .key = key.value.key(),
             .create_revision = static_cast<std::uint64_t>(key.value.create_revision()),
             .version = static_cast<std::uint64_t>(key.value.version()),
             .lease = static_cast<std::uint64_t>(key.value.lease()),
             .value = key.value.value()});
      }
    }
    if (!pending_.empty() || compacted != 0) {
      if (const Result<void> sent = target_.apply(import); !sent) {
        return keys_ > 2 * kImportBatchKeys ? WithAdviceOnSize(sent.error()) : sent.error();
      }
    }
    pending_.clear();
    bytes_ = 0;
    keys_ = 0;
    return {};
  }

  Result<void> ImportRecord(const authpb::Role& role) {
    using Kind = etcd::ChangeAuth::Kind;
    FIRN_TRY(target_.apply(etcd::ChangeAuth{.kind = Kind::kAddRole, .name = role.name()}));
    for (const authpb::Permission& permission : EffectivePermissions(role)) {
      FIRN_TRY(target_.apply(etcd::ChangeAuth{
          .kind = Kind::kGrantPermission,
          .name = role.name(),
          .keys = {.key = permission.key(), .end = permission.range_end()},
          .permission = static_cast<etcd::Permission::Kind>(permission.permtype())}));
    }
    return {};
  }

  Result<void> ImportRecord(const authpb::User& user) {
    using Kind = etcd::ChangeAuth::Kind;
    // etcd 3.4 stores a password that is given to such a user later, but never accepts it.
    const std::string_view hash =
        user.options().no_password() ? std::string_view() : user.password();
    FIRN_TRY(
        target_.apply(etcd::ChangeAuth{.kind = Kind::kAddUser, .name = user.name(), .text = hash}));
    for (const std::string& role : user.roles()) {
      FIRN_TRY(target_.apply(
          etcd::ChangeAuth{.kind = Kind::kGrantRole, .name = user.name(), .text = role}));
    }
    return {};
  }

  // Runs last, because enabling authentication blocks anonymous requests.
  Result<void> ImportUsers() {
    FIRN_TRY(ImportBucket<authpb::Role>("authRoles"));
    FIRN_TRY(ImportBucket<authpb::User>("authUsers"));
    bool is_enabled = false;
    FIRN_TRY(
        snapshot_.reader.VisitBucket("auth", [&](std::string_view key, std::string_view value) {
          is_enabled = is_enabled || (key == "authEnabled" && value == "\1");
          return Result<void>();
        }));
    if (!is_enabled) {
      return {};
    }
    std::string secret;
    for (int i = 0; i < 4; ++i) {
      PutLittle(secret, EntropySeed());
    }
    return target_.apply(etcd::ChangeAuth{.kind = etcd::ChangeAuth::Kind::kEnable, .text = secret});
  }

  const ImportTarget& target_;
  const BoltFile& snapshot_;
  std::uint64_t compacted_;
  std::uint64_t last_revision_ = 1;  // An empty store is at revision 1.
  std::vector<Revision> pending_;
  std::size_t bytes_ = 0;
  std::size_t last_bytes_ = 0;  // Of the last pending revision.
  std::size_t keys_ = 0;
  std::uint64_t key_count_ = 0;
};

}  // namespace

Result<BoltFile> OpenSnapshot(const std::string& path) {
  Result<BoltFile> snapshot = BoltFile::Open(path);
  const Result<void> checked = snapshot ? CheckEtcdRecords(*snapshot) : snapshot.error();
  if (!checked && checked.error().code == ErrorCode::kCorruption) {
    return Error{ErrorCode::kCorruption,
                 path + ": corrupt etcd snapshot: " + checked.error().context +
                     "; take another snapshot, or use another member's database"};
  }
  FIRN_TRY(checked);
  return snapshot;
}

Result<ImportSummary> ImportSnapshot(const BoltFile& snapshot, const ImportTarget& target,
                                     std::uint64_t revision_bump) {
  FIRN_TRY_ASSIGN(const std::uint64_t compacted, snapshot.CompactedRevision());
  SnapshotImporter importer(target, snapshot, compacted);
  FIRN_TRY(importer.Run(revision_bump));
  return ImportSummary{.changes = importer.key_count(), .revision = importer.last_revision()};
}

Result<void> CheckKeyLengths(const etcd::Command& command) {
  const std::size_t longest = etcd::LongestStoredKey(command);
  if (longest <= etcd::kEtcdKeyBytesMax) {
    return {};
  }
  return Error{ErrorCode::kConflict, "etcd's data has a key or name of " + std::to_string(longest) +
                                         " bytes, and Firn stores at most " +
                                         std::to_string(etcd::kEtcdKeyBytesMax) +
                                         ": delete it with etcd, and compact the history"};
}

Result<ImportSummary> LoadSnapshot(const BoltFile& snapshot, StateMachine& store,
                                   const std::function<bool()>& is_stopping) {
  const auto apply = [&](const etcd::Command& command) -> Result<void> {
    if (is_stopping()) {
      return Error{ErrorCode::kClosed, "interrupted; nothing was copied"};
    }
    FIRN_TRY(CheckKeyLengths(command));
    return ApplyOffline(store, command);
  };
  return ImportSnapshot(
      snapshot, {.apply = apply, .advice_on_size = "compact past it with etcd", .is_offline = true},
      0);
}

}  // namespace firn::cluster
