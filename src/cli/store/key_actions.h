// SPDX-License-Identifier: Apache-2.0
//
// The operations on keys that the command line and the shell share. Each prints its result in the
// context's notation, as text or JSON.
#pragma once

#include <cstdint>
#include <limits>
#include <string>
#include <string_view>

#include "cli/store/client_command.h"
#include "cli/store/store.h"

namespace firn::cli {

struct KeyActions {
  // Returns whether the key exists. As text, a miss prints nothing.
  Reply<bool> Get(std::string_view key, Staleness staleness = {}, bool is_raw = false) const;
  Reply<Done> Write(const StoreEntry& entry) const;
  // An empty prefix deletes every key, so it must be confirmed.
  Reply<WriteOutcome> DeletePrefix(const std::string& prefix, bool is_confirmed) const;
  // Returns the number of keys read, of which it prints at most `lines_max`. Stops once the output
  // is lost, which the caller reports.
  Reply<std::uint64_t> Scan(
      const StoreScan& scan,
      std::uint64_t lines_max = std::numeric_limits<std::uint64_t>::max()) const;
  Reply<std::uint64_t> Count(const KeySpan& keys, Staleness staleness = {}) const;

  const ClientContext& context;
  Store& store;
  // The shell's text has no revisions, and spaces in place of a tab.
  bool is_shell = false;
};

KeySpan SpanOfKey(const std::string& key);
KeySpan SpanOfPrefix(const std::string& prefix);

// The arguments START, END and --prefix.
class SpanFlags {
 public:
  SpanFlags(const Command& command, const std::string& verb);
  Result<KeySpan> Read(const ClientContext& context) const;

 private:
  const std::string& start_;
  const std::string& end_;
  const std::string& prefix_;
};

// Declares --stale.
class StaleFlag {
 public:
  explicit StaleFlag(const Command& command)
      : command_(command), age_ms_(UnsignedOption(command, "--stale", kStaleHelp)) {}
  Staleness Read() const { return command_.Has("--stale") ? Staleness(age_ms_) : std::nullopt; }

 private:
  const Command command_;
  const std::uint64_t& age_ms_;
};

}  // namespace firn::cli
