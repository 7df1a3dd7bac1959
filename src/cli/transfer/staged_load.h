// SPDX-License-Identifier: Apache-2.0
//
// Holds a file's records, checked and sorted, until all of it is known to be good. Only then does
// the target see any of it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/transfer/external_sorter.h"
#include "cli/transfer/record.h"
#include "firn/limits.h"
#include "format/keyspace.h"

namespace firn::transfer {

enum class LoadTarget : std::uint8_t { kDirectory, kFirn, kEtcd };
enum class Duplicates : std::uint8_t { kFail, kKeepFirst, kKeepLast };

struct StagingOptions {
  LoadTarget target = LoadTarget::kDirectory;
  std::string keyspace{};              // For a file that names none.
  std::string_view reserved_prefix{};  // Of the keys that a cluster keeps for itself.
  std::size_t keyspace_name_bytes_max = kKeyBytesMax - kKeyspacePrefixBytes;
  Duplicates duplicates = Duplicates::kFail;
  bool drops_expiry = false;
  bool is_dump = false;     // No flag can then change the keys.
  std::int64_t now_ms = 0;  // For expired_rows.
  std::size_t memory_bytes = std::size_t{64} << 20;
  std::string temp_directory = ".";
};

struct StagedKeyspace {
  std::string name;                          // Empty for the database itself.
  std::optional<KeyspaceOptions> options{};  // If the file declares the keyspace.
  std::uint64_t permanent_rows = 0;
};

class StagedLoad final : public RecordSink {
 public:
  explicit StagedLoad(const StagingOptions& options);

  // These reject what the target cannot keep.
  Result<void> AddKeyspace(std::string_view name, const KeyspaceOptions& options) override;
  Result<void> Add(const Record& record) override;
  SortSize size() const { return sorter_.size(); }
  // Sorts, and finds duplicate keys.
  Result<void> Finish();

  // These are for after Finish. Records come in the order of keyspaces(), and then of their keys.
  Result<void> ForEach(const RecordVisitor& visit);
  const std::vector<StagedKeyspace>& keyspaces() const { return keyspaces_; }
  // The position in keyspaces(). The first one has any name that the files do not mention.
  std::size_t IndexOf(std::string_view keyspace) const;
  std::uint64_t keys() const { return keys_; }
  std::uint64_t duplicates() const { return rows_ - keys_; }
  std::uint64_t expired_rows() const { return expired_rows_; }
  const std::string& first_expired_key() const { return first_expired_key_; }
  // Names the file only if the load has several.
  std::string Describe(Origin origin) const;

 private:
  Result<std::uint32_t> NumberOfKeyspace(std::string_view name);
  Result<void> CheckLimits(const Record& record, bool is_in_keyspace) const;
  Result<void> CheckExpiry(const Record& record) const;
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
  std::uint64_t rows_ = 0;
  std::uint64_t keys_ = 0;
  std::uint64_t expired_rows_ = 0;
  std::string first_expired_key_;
};

}  // namespace firn::transfer
