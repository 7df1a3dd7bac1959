// SPDX-License-Identifier: Apache-2.0
//
// Holds a file's records, checked and sorted, until all of it is known to be good. Only then does
// the target see any of it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cli/transfer/external_sorter.h"
#include "cli/transfer/record.h"
#include "firn/limits.h"
#include "format/keyspace.h"

namespace firn::transfer {

enum class LoadTarget : std::uint8_t { kDirectory, kFirn, kEtcd };
enum class Duplicates : std::uint8_t { kFail, kKeepFirst, kKeepLast };
// What becomes of the target's default lifetime if the file declares another one.
enum class OtherLifetime : std::uint8_t { kFail, kKeep, kReplace };

struct StagingOptions {
  LoadTarget target = LoadTarget::kDirectory;
  std::string keyspace{};              // For a file that names none.
  std::string_view reserved_prefix{};  // Of the keys that a cluster keeps for itself.
  std::size_t keyspace_name_bytes_max = kKeyBytesMax - kKeyspacePrefixBytes;
  Duplicates duplicates = Duplicates::kFail;
  OtherLifetime other_lifetime = OtherLifetime::kFail;
  bool drops_expiry = false;
  bool is_dump = true;      // No flag can then change the keys, and each row states its expiry.
  std::int64_t now_ms = 0;  // Rows that have expired by then are left out.
  std::size_t memory_bytes = std::size_t{64} << 20;
  std::string temp_directory = ".";
};

struct StagedKeyspace {
  std::string name;           // Empty for the database itself.
  KeyspaceOptions options{};  // To set. Empty unless the file declares the keyspace.
};

class StagedLoad final : public RecordSink {
 public:
  explicit StagedLoad(const StagingOptions& options);

  // These reject what the target cannot keep.
  Result<void> AddKeyspace(std::string_view name, const KeyspaceOptions& options) override;
  Result<void> Add(const Record& record) override;
  SortSize size() const { return sorter_.size(); }
  // Sorts, and finds duplicate keys and expired rows.
  Result<void> Finish();
  // Whether the load would set a default lifetime that the options do not allow it to replace.
  bool needs_stored_lifetimes() const;
  // Takes the default lifetime, or 0, of a keyspace that the target already has.
  Result<void> MeetStoredLifetime(std::string_view name, std::chrono::milliseconds stored);

  // These are for after Finish. Records come in the order of keyspaces(), and then of their keys.
  Result<void> ForEach(const RecordVisitor& visit);
  const std::vector<StagedKeyspace>& keyspaces() const { return keyspaces_; }
  // The position in keyspaces(). The first one has any name that the files do not mention.
  std::size_t IndexOf(std::string_view keyspace) const;
  std::uint64_t keys() const { return keys_; }
  std::uint64_t duplicates() const { return rows_ - keys_ - expired_rows_; }
  // These are left out, because writing one would delete the stored key of its name.
  std::uint64_t expired_rows() const { return expired_rows_; }
  const std::string& first_expired_key() const { return first_expired_key_; }
  // Whether a row without an expiry is permanent even in a keyspace with a default lifetime.
  bool ignores_lifetimes() const { return options_.is_dump; }
  // Names the file only if the load has several.
  std::string Describe(Origin origin) const;

 private:
  Result<std::uint32_t> NumberOfKeyspace(std::string_view name);
  Result<void> CheckLimits(const Record& record, bool is_in_keyspace) const;
  Result<void> CheckExpiry(const Record& record) const;
  bool HasExpired(const Record& record) const;
  Record RecordOf(const SortItem& item) const;
  Error DescribeDuplicate(const std::string& key);

  const StagingOptions options_;
  ExternalSorter sorter_;
  std::vector<StagedKeyspace> keyspaces_;
  std::map<std::string, std::uint32_t, std::less<>> numbers_;
  std::vector<std::string> files_;
  std::string key_;
  std::string value_;
  bool has_key_under_mark_ = false;  // A cluster allows those until it has a keyspace.
  bool has_expired_rows_ = false;    // Counts duplicates too.
  std::uint64_t rows_ = 0;
  std::uint64_t keys_ = 0;
  std::uint64_t expired_rows_ = 0;
  std::string first_expired_key_;
};

}  // namespace firn::transfer
