// SPDX-License-Identifier: Apache-2.0
//
// The operations on keys that the command line and the shell share. Each prints its result in the
// context's notation, as text or JSON.
#pragma once

#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "cli/store/directory_command.h"
#include "cli/store/store.h"

namespace firn::cli {

// Returns kInvalidArgument unless the text is a positive number of seconds, or "never".
Result<Ttl> ParseTtl(std::string_view text);
// Returns kInvalidArgument unless the text is a 64-bit integer, perhaps with a sign.
Result<std::int64_t> ParseIncrement(std::string_view text);
// Makes a put expire in the way of its store. For etcd's API, this grants a lease.
Reply<StoreEntry> WithTtl(Store& store, StoreEntry entry, Ttl ttl);
// Adds the fields "expires" and "lease", if the key has them.
void AddExpiry(JsonObject& json, std::optional<std::chrono::system_clock::time_point> expires,
               std::int64_t lease);

struct KeyActions {
  // Returns whether the key exists. As text, a miss prints nothing.
  Reply<bool> Get(std::string_view key, Staleness staleness = {}) const;
  Reply<Done> Write(const StoreEntry& entry, Ttl ttl = {}) const;
  Reply<Done> Increment(std::string_view key, std::int64_t number, Ttl ttl) const;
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
  bool is_raw = false;  // Text has keys and values as they are.
};

KeySpan SpanOfKey(const std::string& key);
KeySpan SpanOfPrefix(const std::string& prefix);

// The arguments START, END and --prefix.
class SpanFlags {
 public:
  SpanFlags(const DirectoryCommand& command, const std::string& verb);
  // Refuses a START that looks like a location. If `is_unlimited`, warns that it is no prefix.
  Result<KeySpan> Read(const ClientContext& context, bool is_unlimited = true) const;

 private:
  const DirectoryCommand command_;
  const std::string& start_;
  const std::string& end_;
  const std::string& prefix_;
};

// Declares --ttl.
class TtlFlag {
 public:
  explicit TtlFlag(const Command& command)
      : command_(command),
        text_(command.Option("--ttl", "Time to live, such as 90s, 1h or 7d, or never")) {}
  Result<Ttl> Read() const { return command_.Has("--ttl") ? ParseTtl(text_) : Ttl(); }

 private:
  const Command command_;
  const std::string& text_;
};

// Declares --stale.
class StaleFlag {
 public:
  explicit StaleFlag(const Command& command)
      : command_(command), age_ms_(UnsignedOption(command, "--stale", kStaleHelp)) {
    command.argument("--stale").Duration(std::chrono::milliseconds(1));
  }
  Staleness Read() const { return command_.Has("--stale") ? Staleness(age_ms_) : std::nullopt; }

 private:
  const Command command_;
  const std::uint64_t& age_ms_;
};

}  // namespace firn::cli
