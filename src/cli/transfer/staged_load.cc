// SPDX-License-Identifier: Apache-2.0
//
// The sorter's key is the number of the keyspace, big-endian, and then the record's key. Its value
// is the expiry, the lease, its TTL and the origin as varints, and then the record's value.
#include "cli/transfer/staged_load.h"

#include <algorithm>
#include <bit>
#include <chrono>

#include "base/check.h"
#include "base/coding.h"
#include "base/printable.h"

namespace firn::transfer {
namespace {

constexpr std::size_t kNumberBytes = sizeof(std::uint32_t);

Error TooLarge(const char* what, std::size_t bytes, std::size_t limit) {
  return BadInput(std::string("the ") + what + " has " + std::to_string(bytes) +
                  " bytes, but the limit is " + std::to_string(limit));
}

std::string DescribeLifetime(std::chrono::milliseconds lifetime) {
  return lifetime.count() == 0
             ? "no default lifetime"
             : "a default lifetime of " + std::to_string(lifetime.count()) + " ms";
}

}  // namespace

StagedLoad::StagedLoad(const StagingOptions& options)
    : options_(options),
      sorter_(options.memory_bytes, options.temp_directory),
      keyspaces_{{.name = options.keyspace}} {}

Result<std::uint32_t> StagedLoad::NumberOfKeyspace(std::string_view name) {
  if (name.empty()) {
    return 0;
  }
  if (const auto found = numbers_.find(name); found != numbers_.end()) {
    return found->second;
  }
  if (options_.target == LoadTarget::kEtcd) {
    return BadInput("etcd's API has no keyspaces such as " + Quoted(name) +
                    ": dump each with --keyspace, and load it with a --key-prefix");
  }
  if (!options_.keyspace.empty()) {
    return BadInput("the file names keyspaces such as " + Quoted(name) + ": remove --keyspace");
  }
  if (name.size() > options_.keyspace_name_bytes_max) {
    return TooLarge("keyspace's name", name.size(), options_.keyspace_name_bytes_max);
  }
  if (has_key_under_mark_) {
    return BadInput("the keyspace " + Quoted(name) +
                    " cannot exist beside an earlier key that begins with the mark of keyspaces");
  }
  keyspaces_.push_back({.name = std::string(name)});
  return numbers_[std::string(name)] = static_cast<std::uint32_t>(keyspaces_.size() - 1);
}

Result<void> StagedLoad::AddKeyspace(std::string_view name, const KeyspaceOptions& options) {
  if (name.empty() && options_.keyspace.empty()) {  // Only a keyspace has options.
    if (options.expire_after && !options_.drops_expiry &&
        options_.other_lifetime != OtherLifetime::kKeep) {
      return BadInput(
          std::string("the dump has a default lifetime, which only a keyspace can have: add ") +
          (options_.target == LoadTarget::kEtcd ? "--no-expiry"
                                                : "--keyspace, or --lifetime keep") +
          " to load only its keys");
    }
    return {};
  }
  FIRN_TRY_ASSIGN(const std::uint32_t number, NumberOfKeyspace(name));
  KeyspaceOptions declared = options;
  // A line without a lifetime declares that the keyspace has none.
  declared.expire_after = options.expire_after.value_or(std::chrono::milliseconds(0));
  if (options_.drops_expiry) {
    declared.expire_after.reset();
  }
  StagedKeyspace& keyspace = keyspaces_[number];
  if (keyspace.options.expire_after && keyspace.options.expire_after != declared.expire_after) {
    if (options_.duplicates == Duplicates::kFail) {
      return BadInput("an earlier line gives the keyspace " + Quoted(keyspace.name) +
                      " another default lifetime: choose one with --duplicates first or last");
    }
    if (options_.duplicates == Duplicates::kKeepFirst) {
      return {};
    }
  }
  keyspace.options = declared;
  return {};
}

bool StagedLoad::needs_stored_lifetimes() const {
  return options_.other_lifetime != OtherLifetime::kReplace &&
         std::ranges::any_of(keyspaces_, [](const StagedKeyspace& keyspace) {
           return keyspace.options.expire_after.has_value();
         });
}

// The programs that write to a keyspace rely on its lifetime, or on its having none.
Result<void> StagedLoad::MeetStoredLifetime(std::string_view name,
                                            std::chrono::milliseconds stored) {
  StagedKeyspace& keyspace = keyspaces_[IndexOf(name)];
  const std::chrono::milliseconds declared = keyspace.options.expire_after.value_or(stored);
  if (keyspace.name != name || declared == stored) {
    return {};
  }
  if (options_.other_lifetime == OtherLifetime::kFail) {
    return BadInput("the keyspace " + Quoted(name) + " has " + DescribeLifetime(stored) +
                    ", but the dump has " + DescribeLifetime(declared) +
                    ": add --lifetime keep, or --lifetime replace to change it for later writes");
  }
  if (options_.other_lifetime == OtherLifetime::kKeep) {
    keyspace.options.expire_after.reset();
  }
  return {};
}

Result<void> StagedLoad::CheckLimits(const Record& record, bool is_in_keyspace) const {
  const std::size_t key_bytes_max = kKeyBytesMax - (is_in_keyspace ? kKeyspacePrefixBytes : 0);
  if (record.key.size() > key_bytes_max) {
    return TooLarge("key", record.key.size(), key_bytes_max);
  }
  if (record.value.size() > kValueBytesMax) {
    return TooLarge("value", record.value.size(), kValueBytesMax);
  }
  if (is_in_keyspace) {
    return {};
  }
  if (options_.target != LoadTarget::kDirectory && record.key.empty()) {
    return BadInput(
        "a cluster does not allow an empty key outside of keyspaces: add a --key-prefix");
  }
  if (!options_.reserved_prefix.empty() && record.key.starts_with(options_.reserved_prefix)) {
    return BadInput("the key " + Quoted(record.key) +
                    " is in the range that a cluster reserves: dump with --escaped --end '" +
                    Printable(options_.reserved_prefix) +
                    "', and if a keyspace has such keys, copy them with --keyspace and --start");
  }
  if ((options_.target == LoadTarget::kDirectory || keyspaces_.size() > 1) &&
      IsKeyspaceKey(record.key)) {
    return BadInput("the key " + Quoted(record.key) + " begins with the mark of keyspaces");
  }
  return {};
}

Result<void> StagedLoad::CheckExpiry(const Record& record) const {
  constexpr std::int64_t kLeaseTtlMax = 9'000'000'000;  // In etcd too.
  if (options_.target == LoadTarget::kEtcd && record.lease != 0 &&
      record.lease_ttl > kLeaseTtlMax) {
    return BadInput("the key " + Quoted(record.key) + " has a lease_ttl above the limit of " +
                    std::to_string(kLeaseTtlMax) + " seconds");
  }
  const char* lost = record.expires_at_ms != 0 && options_.target == LoadTarget::kEtcd
                         ? " expires, but etcd's API keeps no expiry times"
                     : record.lease != 0 && options_.target != LoadTarget::kEtcd
                         ? " has a lease, but only etcd's API (--etcd) keeps leases"
                         : nullptr;
  if (lost == nullptr) {
    return {};
  }
  return BadInput("the key " + Quoted(record.key) + lost +
                  ": add --no-expiry to load such keys as permanent ones");
}

Result<void> StagedLoad::Add(const Record& record) {
  FIRN_TRY_ASSIGN(const std::uint32_t number, NumberOfKeyspace(record.keyspace));
  FIRN_TRY(CheckLimits(record, !keyspaces_[number].name.empty()));
  if (!options_.drops_expiry) {
    FIRN_TRY(CheckExpiry(record));
    has_expired_rows_ = has_expired_rows_ || HasExpired(record);
  }
  has_key_under_mark_ = has_key_under_mark_ || (number == 0 && IsKeyspaceKey(record.key));
  key_.clear();
  PutLittle(key_, std::byteswap(number));
  value_.clear();
  for (const std::int64_t field : {record.expires_at_ms, record.lease, record.lease_ttl}) {
    PutVarint(value_, options_.drops_expiry ? 0 : static_cast<std::uint64_t>(field));
  }
  if (files_.empty() || files_.back() != record.origin.file) {
    files_.emplace_back(record.origin.file);
  }
  for (const std::uint64_t field :
       {std::uint64_t{files_.size() - 1}, record.origin.line, record.origin.item}) {
    PutVarint(value_, field);
  }
  ++rows_;
  // The row to keep sorts first.
  return sorter_.Add({.key = key_ += record.key,
                      .rank = options_.duplicates == Duplicates::kKeepLast ? ~rows_ : rows_,
                      .value = value_ += record.value});
}

bool StagedLoad::HasExpired(const Record& record) const {
  return record.expires_at_ms != 0 && record.expires_at_ms <= options_.now_ms;
}

Record StagedLoad::RecordOf(const SortItem& item) const {
  const std::uint32_t number = std::byteswap(LoadLittle<std::uint32_t>(item.key.data()));
  Record record{.keyspace = keyspaces_.at(number).name, .key = item.key.substr(kNumberBytes)};
  Decoder fields(item.value);
  for (std::int64_t* field : {&record.expires_at_ms, &record.lease, &record.lease_ttl}) {
    *field = static_cast<std::int64_t>(fields.Varint());
  }
  record.origin.file = files_.at(fields.Varint());
  record.origin.line = fields.Varint();
  record.origin.item = fields.Varint();
  record.value = fields.rest();
  return record;
}

std::size_t StagedLoad::IndexOf(std::string_view keyspace) const {
  const auto found = numbers_.find(keyspace);
  return found == numbers_.end() ? 0 : found->second;
}

std::string StagedLoad::Describe(Origin origin) const {
  origin.file = files_.size() > 1 ? origin.file : "";
  return origin.Describe();
}

// The origins are among the values, so this takes a second pass.
Error StagedLoad::DescribeDuplicate(const std::string& key) {
  std::string first;
  const auto visit = [&](const SortItem& item) -> Result<void> {
    if (item.key != key) {
      return {};
    }
    const Record record = RecordOf(item);
    if (first.empty()) {
      first = (files_.size() > 1 ? "in " : "on ") + Describe(record.origin);
      return {};
    }
    return BadInput(record.origin.Describe() + ": the key " + Quoted(record.key) + " is also " +
                    first +
                    (options_.is_dump ? ": " : ": add a field to --key, add --number-rows, or ") +
                    "choose a row with --duplicates first or last");
  };
  return sorter_.ForEach(ExternalSorter::Content::kKeysAndValues, visit).error();
}

// An expired row still wins among duplicates, so that the row that it supersedes does not return.
Result<void> StagedLoad::Finish() {
  using enum ExternalSorter::Content;
  FIRN_TRY(sorter_.Finish());
  key_.clear();
  bool has_duplicate = false;
  const auto count = [&](const SortItem& item) -> Result<void> {
    if (item.key == key_) {
      has_duplicate = options_.duplicates == Duplicates::kFail;
      return has_duplicate ? Error{ErrorCode::kAlreadyExists} : Result<void>();
    }
    key_ = item.key;
    if (!has_expired_rows_ || !HasExpired(RecordOf(item))) {
      ++keys_;
    } else if (++expired_rows_ == 1) {
      first_expired_key_ = RecordOf(item).key;
    }
    return {};
  };
  const Result<void> counted = sorter_.ForEach(has_expired_rows_ ? kKeysAndValues : kKeys, count);
  return has_duplicate ? DescribeDuplicate(key_) : counted;
}

Result<void> StagedLoad::ForEach(const RecordVisitor& visit) {
  key_.clear();
  return sorter_.ForEach(ExternalSorter::Content::kKeysAndValues,
                         [&](const SortItem& item) -> Result<void> {
                           if (duplicates() > 0) {
                             if (item.key == key_) {
                               return {};
                             }
                             key_ = item.key;
                           }
                           const Record record = RecordOf(item);
                           return HasExpired(record) ? Result<void>() : visit(record);
                         });
}

}  // namespace firn::transfer
