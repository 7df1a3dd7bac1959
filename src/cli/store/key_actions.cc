// SPDX-License-Identifier: Apache-2.0
#include "cli/store/key_actions.h"

#include <charconv>
#include <cstdio>
#include <utility>

#include "base/check.h"
#include "base/text/hex.h"
#include "base/text/timestamp.h"
#include "cli/common/json_output.h"
#include "cli/common/lifetime_text.h"
#include "cli/common/prefix_end.h"
#include "cli/common/progress_ticker.h"
#include "cli/store/batch_lines.h"
#include "cli/store/shell_words.h"
#include "db/read/scan_bounds.h"

namespace firn::cli {

namespace {

std::string TextOf(const KeyActions& actions, std::string_view bytes) {
  return actions.is_shell && actions.context.notation == Notation::kLiteral
             ? ShellText(bytes)
             : actions.context.Encode(bytes);
}

std::string ScanLine(const KeyActions& actions, const StoreEntry& entry, bool keys_only) {
  const ClientContext& context = actions.context;
  if (keys_only && context.is_json) {
    JsonObject json;
    AddBytes(json, "key", entry.key, context.notation);
    return JsonLine(json);
  }
  if (actions.is_raw) {
    return std::string(entry.key) + (keys_only ? "" : "\t" + std::string(entry.value)) + "\n";
  }
  if (keys_only) {
    return context.Encode(entry.key) + "\n";
  }
  if (actions.is_shell && !context.is_json) {
    return TextOf(actions, entry.key) + "  " + TextOf(actions, entry.value) + "\n";
  }
  v1::KeyValue pair;
  pair.set_key(std::string(entry.key));
  pair.set_value(std::string(entry.value));
  return EntryLine({.notation = context.notation, .is_json = context.is_json}, pair);
}

// Whether a program could not split the raw line of this entry.
bool BreaksRawLine(const StoreEntry& entry) {
  return entry.key.find_first_of("\t\n") != std::string_view::npos || entry.value.contains('\n');
}

// A missing field would say that the key never expires.
client::Failure WithoutLifetime(client::Failure failure) {
  failure.context =
      "cannot read when the key expires: " + failure.context + "; omit --json to read the value";
  return failure;
}

// A directory tells the expiry only in a scan, which may need a table that a point read skips.
Reply<std::optional<StoredValue>> GetWithExpiry(const KeyActions& actions, std::string_view key,
                                                Staleness staleness) {
  if (actions.store.kind() != StoreKind::kDirectory) {
    return actions.store.GetWithExpiry(key, staleness);
  }
  Reply<StoredValues> scanned = actions.store.GetEach({&key, 1});
  if (scanned && scanned->front()) {
    return std::move(scanned->front());
  }
  Reply<std::optional<StoredValue>> found = actions.store.Get(key, {});
  if (!scanned && found && found->has_value()) {
    return WithoutLifetime(scanned.error());
  }
  return found;
}

}  // namespace

Result<Ttl> ParseTtl(std::string_view text) {
  if (text == "never") {
    return Ttl(kNeverExpires);
  }
  FIRN_TRY_ASSIGN(const std::chrono::seconds ttl, ParseLifetime("--ttl", text));
  if (ttl.count() == 0) {
    return Error{ErrorCode::kInvalidArgument,
                 "--ttl must be positive; pass --ttl never to keep the key"};
  }
  return Ttl(ttl);
}

Result<std::int64_t> ParseIncrement(std::string_view text) {
  const std::string_view digits =
      text.starts_with('+') && !text.starts_with("+-") ? text.substr(1) : text;
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (error != std::errc() || end != digits.data() + digits.size()) {
    return Error{ErrorCode::kInvalidArgument, "NUMBER is '" + std::string(text) +
                                                  "': expected a 64-bit integer, such as 5 or -1"};
  }
  return number;
}

Reply<StoreEntry> WithTtl(Store& store, StoreEntry entry, Ttl ttl) {
  if (store.kind() != StoreKind::kEtcd) {
    entry.ttl = ttl;
  } else if (ttl && ttl != kNeverExpires) {
    FIRN_TRY_ASSIGN(entry.lease, store.GrantLease(std::chrono::ceil<std::chrono::seconds>(*ttl)));
  }
  return entry;
}

void AddExpiry(JsonObject& json, std::optional<std::chrono::system_clock::time_point> expires,
               std::int64_t lease) {
  if (expires) {
    json.Add("expires", text::Timestamp(std::chrono::floor<std::chrono::milliseconds>(
                            expires->time_since_epoch())));
  }
  if (lease != 0) {  // As a number, it would overflow some JSON parsers.
    json.Add("lease", text::HexNumber(static_cast<std::uint64_t>(lease), 16));
  }
}

Reply<bool> KeyActions::Get(std::string_view key, Staleness staleness) const {
  const bool is_directory = store.kind() == StoreKind::kDirectory;
  FIRN_TRY_ASSIGN(const std::optional<StoredValue> found, context.is_json
                                                              ? GetWithExpiry(*this, key, staleness)
                                                              : store.Get(key, staleness));
  if (context.is_json) {
    JsonObject json{{"found", found.has_value()}};
    if (found) {
      AddBytes(json, "value", found->value, context.notation);
      if (!is_directory) {
        json.Add("revision", found->revision);
      }
      AddExpiry(json, found->expires, found->lease);
      if (found->lease != 0 && !staleness) {  // A stale read must not wait for the leader.
        const auto ttl = store.LeaseTtl(found->lease);
        if (!ttl) {
          return WithoutLifetime(ttl.error());
        }
        json.Add("lease_ttl", ttl->value_or(std::chrono::seconds(0)).count());
      }
    }
    context.Print(JsonLine(json));
  } else if (found && is_raw) {
    context.Print(found->value);
  } else if (found) {
    context.Print(TextOf(*this, found->value) + "\n");
  }
  return found.has_value();
}

Reply<Done> KeyActions::Write(const StoreEntry& entry, Ttl ttl) const {
  FIRN_TRY_ASSIGN(const StoreEntry timed, WithTtl(store, entry, ttl));
  FIRN_TRY_ASSIGN(const WriteOutcome written, store.Write({&timed, 1}));
  if (!is_shell || context.is_json) {
    PrintRevision(context, written.revision);
  }
  return Done{};
}

Reply<Done> KeyActions::Increment(std::string_view key, std::int64_t number, Ttl ttl) const {
  FIRN_TRY_ASSIGN(const Incremented added, store.Increment(key, number, ttl));
  context.PrintResult({{"sum", added.sum}, {"revision", added.revision}},
                      std::to_string(added.sum) + "\n");
  return Done{};
}

Reply<WriteOutcome> KeyActions::DeletePrefix(const std::string& prefix, bool is_confirmed) const {
  if (prefix.empty() && !is_confirmed) {
    return InvalidRequest("an empty prefix deletes every key; add --yes to confirm");
  }
  FIRN_TRY_ASSIGN(const WriteOutcome deleted, WithProgress("deleting", [&] {
                    return store.DeleteRange(SpanOfPrefix(prefix));
                  }));
  JsonObject json;
  std::string text = "prefix deleted";
  if (deleted.keys) {
    json.Add("deleted", *deleted.keys);
    text = std::to_string(*deleted.keys) + (*deleted.keys == 1 ? " key deleted" : " keys deleted");
  }
  if (deleted.keys != std::uint64_t{0}) {  // Else nothing was written.
    json.Add("revision", deleted.revision);
    text += is_shell ? "" : ", revision " + std::to_string(deleted.revision);
  }
  context.PrintResult(json, text + "\n");
  return deleted;
}

Reply<std::uint64_t> KeyActions::Scan(const StoreScan& scan, std::uint64_t lines_max) const {
  std::uint64_t count = 0;
  bool has_warned = false;
  FIRN_TRY(store.Scan(scan, [&](const StoreEntry& entry) {
    if (is_raw && BreaksRawLine(entry) && !std::exchange(has_warned, true)) {
      context.Warn("the raw lines are ambiguous, because " + context.Encode(entry.key) +
                   " has a line break, or a tab in its key: use --json to read them in a program");
    }
    if (count++ < lines_max) {
      context.Print(ScanLine(*this, entry, scan.keys_only));
    }
    return std::ferror(context.streams.out) == 0;
  }));
  return count;
}

Reply<std::uint64_t> KeyActions::Count(const KeySpan& keys, Staleness staleness) const {
  FIRN_TRY_ASSIGN(const std::uint64_t count,
                  WithProgress("counting", [&] { return store.Count(keys, staleness); }));
  context.PrintResult({{"count", count}}, std::to_string(count) + "\n");
  return count;
}

KeySpan SpanOfKey(const std::string& key) { return {key, key + '\0'}; }
KeySpan SpanOfPrefix(const std::string& prefix) { return {prefix, PrefixEnd(prefix)}; }

SpanFlags::SpanFlags(const DirectoryCommand& command, const std::string& verb)
    : command_(command),
      start_(command.Option("START", "Start of the range (inclusive)")),
      end_(command.Option("END", "End of the range (exclusive)")),
      prefix_(command.Option("--prefix", verb + " the keys with this prefix")) {}

Result<KeySpan> SpanFlags::Read(const ClientContext& context, bool is_unlimited) const {
  FIRN_TRY(prefix_.empty() ? command_.RejectLocationAsKey(start_) : Result<void>());
  if (prefix_.empty() && is_unlimited && !start_.empty() && !command_.Has("END") &&
      !context.is_json) {
    context.Warn("'" + start_ + "' is the start of a range that goes on to the last key; " +
                 "for a prefix, pass --prefix");
  }
  FIRN_TRY_ASSIGN(const std::string start, context.Decode(start_));
  FIRN_TRY_ASSIGN(const std::string end, context.Decode(end_));
  FIRN_TRY_ASSIGN(const std::string prefix, context.Decode(prefix_));
  const Result<ScanBounds> bounds = BoundsOf(
      {.lower = start, .upper = end.empty() ? std::nullopt : std::optional(end), .prefix = prefix});
  if (!bounds) {
    return Error{ErrorCode::kInvalidArgument,
                 "specify either a range or --prefix, or bounds that start with the prefix"};
  }
  return KeySpan{bounds->lower, bounds->upper.value_or("")};
}

}  // namespace firn::cli
