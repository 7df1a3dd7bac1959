// SPDX-License-Identifier: Apache-2.0
#include "cli/store/key_actions.h"

#include <cstdio>

#include "base/check.h"
#include "cli/common/json_output.h"
#include "cli/common/prefix_end.h"
#include "cli/store/batch_lines.h"

namespace firn::cli {

namespace {

std::string ScanLine(const KeyActions& actions, const StoreEntry& entry, bool keys_only) {
  const ClientContext& context = actions.context;
  if (keys_only && context.is_json) {
    JsonObject json;
    AddBytes(json, "key", entry.key, context.notation);
    return JsonLine(json);
  }
  if (keys_only) {
    return context.Encode(entry.key) + "\n";
  }
  if (actions.is_shell && !context.is_json) {
    return context.Encode(entry.key) + "  " + context.Encode(entry.value) + "\n";
  }
  v1::KeyValue pair;
  pair.set_key(std::string(entry.key));
  pair.set_value(std::string(entry.value));
  return EntryLine({.notation = context.notation, .is_json = context.is_json}, pair);
}

}  // namespace

Reply<bool> KeyActions::Get(std::string_view key, Staleness staleness, bool is_raw) const {
  FIRN_TRY_ASSIGN(const std::optional<StoredValue> found, store.Get(key, staleness));
  if (context.is_json) {
    JsonObject json{{"found", found.has_value()}};
    if (found) {
      AddBytes(json, "value", found->value, context.notation);
    }
    if (found && store.kind() != StoreKind::kDirectory) {
      json.Add("revision", found->revision);
    }
    context.Print(JsonLine(json));
  } else if (found) {
    context.Print(is_raw ? found->value : context.Encode(found->value) + "\n");
  }
  return found.has_value();
}

Reply<Done> KeyActions::Write(const StoreEntry& entry) const {
  FIRN_TRY_ASSIGN(const WriteOutcome written, store.Write({&entry, 1}));
  if (!is_shell || context.is_json) {
    PrintRevision(context, written.revision);
  }
  return Done{};
}

Reply<WriteOutcome> KeyActions::DeletePrefix(const std::string& prefix, bool is_confirmed) const {
  if (prefix.empty() && !is_confirmed) {
    return InvalidRequest("an empty prefix deletes every key; add --yes to confirm");
  }
  FIRN_TRY_ASSIGN(const WriteOutcome deleted, store.DeleteRange(SpanOfPrefix(prefix)));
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
  FIRN_TRY(store.Scan(scan, [&](const StoreEntry& entry) {
    if (count++ < lines_max) {
      context.Print(ScanLine(*this, entry, scan.keys_only));
    }
    return std::ferror(context.streams.out) == 0;
  }));
  return count;
}

Reply<std::uint64_t> KeyActions::Count(const KeySpan& keys, Staleness staleness) const {
  FIRN_TRY_ASSIGN(const std::uint64_t count, store.Count(keys, staleness));
  context.PrintResult({{"count", count}}, std::to_string(count) + "\n");
  return count;
}

KeySpan SpanOfKey(const std::string& key) { return {key, key + '\0'}; }
KeySpan SpanOfPrefix(const std::string& prefix) { return {prefix, PrefixEnd(prefix)}; }

SpanFlags::SpanFlags(const Command& command, const std::string& verb)
    : start_(command.Option("START", "Start of the range (inclusive)")),
      end_(command.Option("END", "End of the range (exclusive)")),
      prefix_(command.Option("--prefix", verb + " the keys with this prefix")) {}

Result<KeySpan> SpanFlags::Read(const ClientContext& context) const {
  if (prefix_.empty()) {
    KeySpan keys;
    FIRN_TRY_ASSIGN(keys.start, context.Decode(start_));
    FIRN_TRY_ASSIGN(keys.end, context.Decode(end_));
    return keys;
  }
  if (!start_.empty() || !end_.empty()) {
    return Error{ErrorCode::kInvalidArgument, "specify either a range or --prefix"};
  }
  FIRN_TRY_ASSIGN(const std::string prefix, context.Decode(prefix_));
  return SpanOfPrefix(prefix);
}

}  // namespace firn::cli
