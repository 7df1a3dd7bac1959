// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/etcd_records.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/list_items.h"
#include "base/text/hex.h"
#include "etcd/auth.h"
#include "etcd/auth.pb.h"
#include "etcd/kv.pb.h"
#include "etcd/lease.pb.h"
#include "etcd/rows.h"
#include "etcd/rpc.pb.h"
#include "json/json_view.h"

namespace firn::cluster {

namespace {

// A revision is stored as number:u64 "_" change:u64. In the key of a delete, "t" follows.
constexpr std::size_t kStoredNumberBytes = 8;
constexpr std::size_t kStoredRevisionBytes = 2 * kStoredNumberBytes + 1;

std::uint64_t ChangeNumberOf(std::string_view revision) {
  return FromBigEndian(revision.substr(kStoredNumberBytes + 1));
}

bool IsStoredRevision(std::string_view bytes) {
  return bytes.size() == kStoredRevisionBytes && bytes[kStoredNumberBytes] == '_' &&
         std::max(FromBigEndian(bytes), ChangeNumberOf(bytes)) <= INT64_MAX;
}

Error MalformedRecord(const std::string& bucket) {
  return {ErrorCode::kCorruption, "malformed record in bucket " + bucket};
}

// A damaged tag reads as an unknown field.
bool HasOnlyKnownFields(const google::protobuf::Message& message) {
  return message.GetReflection()->GetUnknownFields(message).empty();
}

bool ParseExactly(std::string_view bytes, google::protobuf::Message& message) {
  return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
         HasOnlyKnownFields(message);
}

bool IsPutAt(std::uint64_t revision, const mvccpb::KeyValue& record) {
  return static_cast<std::uint64_t>(record.mod_revision()) == revision && record.version() > 0 &&
         record.create_revision() <= record.mod_revision();
}

// Such as "3.5.0".
bool IsEtcdVersion(std::string_view text) {
  return text.starts_with("3.") && ListItems(text, '.').size() == 3 &&
         text.find_first_not_of("0123456789.") == std::string_view::npos;
}

// For the buckets cluster and meta, to which releases of etcd add keys.
bool IsValidProperty(std::string_view key, std::string_view value) {
  if (key.ends_with("CompactRev")) {
    return IsStoredRevision(value);
  }
  if (key == "consistent_index" || key == "term") {
    return value.size() == kStoredNumberBytes;
  }
  if (key == "confState" || key == "downgrade") {
    return JsonView::Parse(value).exists();
  }
  return (key != "clusterVersion" && key != "storageVersion") || IsEtcdVersion(value);
}

// Takes the buckets in order, so that roles come before their users.
class RecordChecker {
 public:
  bool IsValid(std::string_view bucket, std::string_view key, std::string_view value) {
    if (bucket == "alarm") {
      etcdserverpb::AlarmMember alarm;
      return ParseExactly(key, alarm);
    }
    if (bucket == "auth") {
      return IsValidAuthProperty(key, value);
    }
    if (bucket == "authRoles") {
      return IsValidRole(key, value);
    }
    if (bucket == "authUsers") {
      return IsValidUser(key, value);
    }
    if (bucket == "lease") {
      leasepb::Lease lease;
      return ParseExactly(value, lease) &&
             key == etcd::BigEndian(static_cast<std::uint64_t>(lease.id()));
    }
    if (bucket == "members" || bucket == "members_removed") {
      return text::ParseHexNumber(key) && (bucket != "members" || JsonView::Parse(value).exists());
    }
    return (bucket != "cluster" && bucket != "meta") || IsValidProperty(key, value);
  }

  bool lacks_root() const { return is_auth_enabled_ && !has_root_; }

 private:
  // Damage must not switch authentication off.
  bool IsValidAuthProperty(std::string_view key, std::string_view value) {
    if (key != "authEnabled") {
      return key == "authRevision" && value.size() == kStoredNumberBytes;
    }
    is_auth_enabled_ = value == "\1";
    return is_auth_enabled_ || value == std::string_view("\0", 1);
  }

  bool IsValidRole(std::string_view name, std::string_view value) {
    roles_.emplace(name);
    authpb::Role role;
    return ParseExactly(value, role) && role.name() == name &&
           std::ranges::all_of(role.keypermission(), [](const authpb::Permission& permission) {
             return HasOnlyKnownFields(permission) &&
                    authpb::Permission::Type_IsValid(permission.permtype());
           });
  }

  bool IsValidUser(std::string_view name, std::string_view value) {
    authpb::User user;
    if (!ParseExactly(value, user) || user.name() != name || !HasOnlyKnownFields(user.options())) {
      return false;
    }
    if (name == etcd::kRootName) {
      has_root_ = std::ranges::count(user.roles(), etcd::kRootName) > 0;
    }
    return std::ranges::all_of(user.roles(),
                               [this](const std::string& role) { return roles_.contains(role); });
  }

  std::set<std::string> roles_{std::string(etcd::kRootName)};  // That one needs no record.
  bool is_auth_enabled_ = false;
  bool has_root_ = false;
};

}  // namespace

Result<void> VisitEtcdChanges(const BoltFile& database, const VisitEtcdChange& visit) {
  FIRN_TRY_ASSIGN(const std::uint64_t compacted, database.CompactedRevision());
  std::uint64_t last = std::max<std::uint64_t>(compacted, 1);
  std::uint64_t last_change = 0;
  mvccpb::KeyValue record;
  const auto take = [&](std::string_view key, std::string_view value) -> Result<void> {
    const bool is_delete = key.size() > kStoredRevisionBytes && key.ends_with('t');
    key.remove_suffix(is_delete ? 1 : 0);
    const std::uint64_t revision = FromBigEndian(key);
    if (!IsStoredRevision(key)) {
      return MalformedRecord("key");
    }
    if (revision > compacted) {
      if (revision > last + 1 || ChangeNumberOf(key) != (revision == last ? last_change + 1 : 0)) {
        return Error{ErrorCode::kCorruption,
                     "changes are missing from revision " +
                         std::to_string(std::min(revision, last + 1)) +
                         " (if 'etcdctl migrate' left this gap, compact with etcd first)"};
      }
      last = revision;
      last_change = ChangeNumberOf(key);
    } else if (value.empty()) {  // What --bump-revision writes.
      return {};
    }
    if (revision <= 1 || !ParseExactly(value, record) || record.key().empty() ||
        !(is_delete || IsPutAt(revision, record))) {
      return MalformedRecord("key, at revision " + std::to_string(revision));
    }
    return visit(revision, is_delete, record);
  };
  return database.reader.VisitBucket("key", take);
}

Result<void> CheckEtcdRecords(const BoltFile& database) {
  FIRN_TRY_ASSIGN(std::vector<std::string> buckets, database.reader.ListBuckets());
  for (const std::string needed : {"auth", "authRoles", "authUsers", "key", "lease", "meta"}) {
    if (!std::ranges::binary_search(buckets, needed)) {
      return Error{ErrorCode::kCorruption, "bucket " + needed + " is missing"};
    }
  }
  std::erase(buckets, "key");
  RecordChecker checker;
  for (const std::string& bucket : buckets) {
    FIRN_TRY(database.reader.VisitBucket(bucket, [&](std::string_view key, std::string_view value) {
      return checker.IsValid(bucket, key, value) ? Result<void>() : MalformedRecord(bucket);
    }));
  }
  if (checker.lacks_root()) {
    return Error{ErrorCode::kCorruption, "authentication is enabled, but user root is missing"};
  }
  return VisitEtcdChanges(database,
                          [](std::uint64_t, bool, mvccpb::KeyValue&) { return Result<void>(); });
}

}  // namespace firn::cluster
