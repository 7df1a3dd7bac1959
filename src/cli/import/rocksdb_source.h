// SPDX-License-Identifier: Apache-2.0
//
// Translates what RocksDB stores besides keys and values, or names it as a loss: lifetimes, wide
// columns, timestamps, a reverse order and prepared transactions.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "cli/import/import_job.h"
#include "cli/import/import_source.h"
#include "cli/import/rocksdb_reader.h"

namespace firn::cli {

struct RocksDBChoices {
  enum class WideColumns : std::uint8_t { kUnchosen, kJson, kBase64, kDefault };

  std::optional<std::chrono::seconds> ttl{};
  std::map<std::string, std::chrono::seconds> family_ttls{};
  std::string log_directory{};
  bool ignores_ttl = false;
  WideColumns wide_columns = WideColumns::kUnchosen;
  bool reorders = false;
  bool drops_timestamps = false;
  bool drops_prepared = false;
  bool merges_with_builtins = false;
};

class RocksDBSource final : public ImportSource {
 public:
  // `reader` must be open.
  RocksDBSource(RocksDBReader& reader, RocksDBChoices choices, const ImportFlags& flags)
      : reader_(reader), choices_(std::move(choices)), flags_(flags) {}

  // Call first. Refuses losses that concern more than single keys.
  Result<void> Prepare();
  // Call after all families have been read. Refuses values that may be those of DBWithTTL.
  Result<void> CheckUnrecordedTtl() const;

  std::vector<SourceFamily> Families() const override;
  Result<void> ForEach(std::size_t family, const Visitor& visit) override;

 private:
  Result<void> CheckLogs() const;
  Result<void> CheckOptions(const std::string& family) const;
  Result<void> ChooseLifetimes();
  Result<std::chrono::seconds> LifetimeOf(const std::string& family, bool lifetimes_differ) const;
  void TranslateValue(std::size_t family, SourceEntry& entry);
  void TranslateEntity(std::span<const RocksDBColumn> columns, SourceEntry& entry);

  RocksDBReader& reader_;
  const RocksDBChoices choices_;
  const ImportFlags& flags_;
  std::vector<std::chrono::seconds> lifetimes_;  // Empty unless the values are of DBWithTTL.
  std::string json_;
  const std::chrono::milliseconds now_ = MonotonicClock().UnixNow();
  bool all_end_in_times_ = true;
  bool has_binary_end_ = false;
};

}  // namespace firn::cli
