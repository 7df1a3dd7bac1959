// SPDX-License-Identifier: Apache-2.0
#include "cli/undo/prefix_undo.h"

#include <algorithm>
#include <numeric>

#include "base/check.h"
#include "cli/common/json_output.h"
#include "cli/common/prefix_end.h"
#include "etcd/range.h"
#include "replica/state/store_view.h"

namespace firn::cli {
namespace {

using Fate = UndoKey::Fate;

// Half of what etcd allows in a transaction by default.
constexpr std::size_t kUndoBatchKeys = 64;
// A batch ends with the key that exceeds this.
constexpr std::size_t kUndoBatchBytes = std::size_t{512} << 10;

// In the order of Fate.
constexpr std::array<const char*, UndoKey::kFates> kFateNames = {
    "recreated", "reverted", "unchanged", "changed", "lease_ended", "too_large"};
constexpr std::array<const char*, UndoKey::kFates> kFateActions = {
    "recreate", "revert", "", "keep (changed since)", "skip (lease ended)", "skip (too large)"};

// Returns "" if no option can be reverted. No API can unset a keyspace's compression.
std::string NameChangedOptions(const KeyspaceOptions& past, const KeyspaceOptions& live) {
  std::string names = past.expire_after != live.expire_after ? "default lifetime" : "";
  if (past.compression && past.compression != live.compression) {
    names += names.empty() ? "compression" : " and compression";
  }
  return names;
}

}  // namespace

const char* PrefixUndo::api_name() const {
  constexpr std::array<const char*, 3> kApiNames = {"firn", "etcd", "database"};
  return kApiNames[static_cast<std::size_t>(api_)];
}

Outcome PrefixUndo::Run(const PastCluster& past) {
  return RunBatches([&](const std::string& from) {
    return api_ == Api::kFirn ? ReadFirnBatch(past, from) : ReadEtcdBatch(past.etcd_rows, from);
  });
}

Outcome PrefixUndo::Run(const Database& past) {
  return RunBatches([&](const std::string& from) { return ReadDirectoryBatch(past, from); });
}

Outcome PrefixUndo::RunBatches(const BatchReader& read) {
  std::string from = options_.prefix;
  do {
    batch_.clear();
    FIRN_TRY_ASSIGN(from, read(from));
    if (live_ == nullptr && (!batch_.empty() || covers_named_keyspace())) {
      FIRN_TRY(OpenLive());
    }
    for (std::span<UndoKey> rest = batch_; !rest.empty();) {
      const std::size_t count = std::min(rest.size(), kUndoBatchKeys);
      FIRN_TRY(RunBatch(rest.first(count)));
      rest = rest.subspan(count);
    }
  } while (!from.empty());
  return kOk;
}

Result<std::string> PrefixUndo::ReadDirectoryBatch(const Database& past, const std::string& from) {
  Iterator rows = past.NewIterator({.prefix = options_.prefix});
  std::size_t bytes = 0;
  for (rows.Seek(from); rows.valid() && bytes < kUndoBatchBytes; rows.Next()) {
    batch_.push_back({.key = std::string(rows.key()),
                      .value = std::string(rows.value()),
                      .expires = rows.expires()});
    bytes += batch_.back().key.size() + batch_.back().value.size() + sizeof(UndoKey);
  }
  FIRN_TRY(rows.status());
  return std::string(rows.valid() ? rows.key() : "");
}

Result<std::string> PrefixUndo::ReadFirnBatch(const PastCluster& past, const std::string& from) {
  const std::string end = PrefixEnd(options_.prefix);
  SpanCursor rows = past.view.Scan(
      Span::Range(options_.keyspace.number, from,
                  end.empty() ? std::nullopt : std::optional<std::string_view>(end)));
  for (std::size_t bytes = 0; rows.valid() && bytes < kUndoBatchBytes; rows.Next()) {
    UndoKey key{.key = std::string(rows.key()), .value = std::string(rows.value())};
    if (const std::optional<UnixTime> expires = rows.expires()) {
      key.expires = TimePointOf(WallTimeOf(*expires, past.wall_offset));
    }
    bytes += key.key.size() + key.value.size() + sizeof(UndoKey);
    batch_.push_back(std::move(key));
  }
  FIRN_TRY(rows.status());
  return std::string(rows.valid() ? rows.key() : "");
}

Result<std::string> PrefixUndo::ReadEtcdBatch(const etcd::RowReader& past,
                                              const std::string& from) {
  const std::string end = PrefixEnd(options_.prefix);
  const etcd::KeyInterval keys{.key = from.empty() ? etcd::kOpenEnd : from,
                               .end = end.empty() ? etcd::kOpenEnd : end};
  const auto add = [this](const etcd::KeyValue& entry) {
    batch_.push_back({.key = std::string(entry.key),
                      .value = std::string(entry.value),
                      .lease = static_cast<std::int64_t>(entry.row.lease)});
  };
  FIRN_TRY_ASSIGN(etcd::RangeSummary summary,
                  etcd::ReadRange(past, keys, {.chunk_bytes = kUndoBatchBytes}, add));
  return std::move(summary.resume_key);
}

client::Reply<Done> PrefixUndo::OpenLive() {
  FIRN_TRY_ASSIGN(live_, connect_());
  const PastKeyspace& keyspace = options_.keyspace;
  if (!keyspace.name.empty()) {
    FIRN_TRY_ASSIGN(keyspace_fate_, DecideKeyspace());
  }
  return restores_keyspace() && !options_.is_dry_run
             ? live_->CreateKeyspace(keyspace.name, keyspace.options)
             : Done{};
}

// Selects the live keyspace by its name, because one that was dropped and created again has a new
// number. Its options are treated like a key's value: later changes stay unless the undo
// overwrites. They also govern the keys outside the prefix, so only an undo of the whole keyspace
// reverts them.
client::Reply<PrefixUndo::KeyspaceFate> PrefixUndo::DecideKeyspace() {
  const PastKeyspace& past = options_.keyspace;
  const std::string label = "keyspace " + Write(Notation::kEscaped, past.name);
  FIRN_TRY_ASSIGN(const bool exists, live_->SelectKeyspaceIfExists(past.name));
  if (!exists) {
    context_.Warn(label + " has been dropped, so the undo " +
                  (options_.is_dry_run ? "would create" : "creates") +
                  " it with its former options; running programs must open it again");
    return KeyspaceFate::kRecreate;
  }
  FIRN_TRY_ASSIGN(const KeyspaceOptions live, live_->SelectedKeyspaceOptions());
  const auto warn = [this](const std::string& text) {
    return AsReply(options_.strict.WarnOrStop(text, context_.streams.err));
  };
  if (live.compression && !past.options.compression) {
    FIRN_TRY(warn(label + " has its own compression now, which stays until it is dropped"));
  }
  const std::string changed = NameChangedOptions(past.options, live);
  if (changed.empty()) {
    return KeyspaceFate::kKeep;
  }
  const std::string finding = label + " has another " + changed + " now, which the undo ";
  if (!options_.overwrites || !covers_named_keyspace()) {
    FIRN_TRY(warn(finding + "keeps; --prefix '' --overwrite reverts the whole keyspace"));
    return KeyspaceFate::kKeep;
  }
  context_.Warn(finding + (options_.is_dry_run ? "would revert" : "reverts"));
  return KeyspaceFate::kRevertOptions;
}

client::Reply<Done> PrefixUndo::RunBatch(std::span<UndoKey> batch) {
  std::vector<std::string_view> keys;
  for (const UndoKey& key : batch) {
    keys.push_back(key.key);
  }
  const bool lacks_keyspace = options_.is_dry_run && keyspace_fate_ == KeyspaceFate::kRecreate;
  FIRN_TRY_ASSIGN(const StoredValues live,
                  lacks_keyspace ? StoredValues(keys.size()) : live_->GetEach(keys));
  for (std::size_t i = 0; i < batch.size(); ++i) {
    FIRN_TRY(Decide(batch[i], live[i]));
  }
  if (!options_.is_dry_run) {
    FIRN_TRY(WriteBack(batch));
  }
  for (const UndoKey& key : batch) {
    Record(key);
  }
  return Done{};
}

// A key whose lease has ended would be gone by now anyway. It may be a lock.
client::Reply<Done> PrefixUndo::Decide(UndoKey& key, const std::optional<StoredValue>& live) {
  if (live) {
    key.live_revision = live->revision;
    FIRN_TRY_ASSIGN(const bool has_changed, HasChanged(key, *live));
    key.fate = has_changed ? Fate::kChanged : Fate::kUnchanged;
  }
  if (key.fate == Fate::kChanged && options_.overwrites) {
    key.fate = Fate::kRevert;
  }
  if (key.is_to_write() && key.lease != 0) {
    FIRN_TRY_ASSIGN(const bool has_lease, HasLease(key.lease));
    if (!has_lease) {
      key.lease = 0;
      key.has_lost_lease = true;
      key.fate = options_.includes_expired ? key.fate : Fate::kLeaseEnded;
    }
  }
  return Done{};
}

// Another lease counts as a change only if the former state can be restored: the key was permanent,
// or its lease is alive. Otherwise --expired would detach a lock from its new holder's lease.
client::Reply<bool> PrefixUndo::HasChanged(const UndoKey& key, const StoredValue& live) {
  if (live.value != key.value || live.expires != key.expires) {
    return true;
  }
  if (live.lease == key.lease) {
    return false;
  }
  return key.lease == 0 ? true : HasLease(key.lease);
}

client::Reply<bool> PrefixUndo::HasLease(std::int64_t lease) {
  constexpr std::size_t kCachedLeasesMax = 10'000;
  if (leases_.size() == kCachedLeasesMax) {
    leases_.clear();
  }
  if (!leases_.contains(lease)) {
    FIRN_TRY_ASSIGN(const auto ttl, live_->LeaseTtl(lease));
    leases_[lease] = ttl.has_value();
  }
  return leases_[lease];
}

client::Reply<Done> PrefixUndo::WriteBack(std::span<UndoKey> batch) {
  std::vector<GuardedPut> puts;
  for (const UndoKey& key : batch) {
    if (key.is_to_write()) {
      puts.push_back({key.key, key.value, key.lease, key.live_revision, key.expires});
    }
  }
  if (puts.empty()) {
    return Done{};
  }
  FIRN_TRY_ASSIGN(const std::vector<PutOutcome> outcomes, live_->PutEach(puts));
  auto outcome = outcomes.begin();
  for (UndoKey& key : batch) {
    if (!key.is_to_write()) {
      continue;
    }
    switch (*outcome++) {
      case PutOutcome::kApplied: break;
      case PutOutcome::kKeyChanged: key.fate = Fate::kChanged; break;
      case PutOutcome::kTooLarge: key.fate = Fate::kTooLarge; break;
      case PutOutcome::kLeaseEnded:
        key.fate = Fate::kLeaseEnded;
        leases_.erase(key.lease);
        break;
    }
  }
  return Done{};
}

void PrefixUndo::Record(const UndoKey& key) {
  const auto fate = static_cast<std::size_t>(key.fate);
  ++counts_[fate];
  leases_kept_ += key.is_to_write() && key.lease != 0 ? 1 : 0;
  leases_dropped_ += key.is_to_write() && key.has_lost_lease ? 1 : 0;
  if (key.fate == Fate::kTooLarge || (options_.is_dry_run && key.fate != Fate::kUnchanged)) {
    JsonObject json{{"api", api_name()}, {"outcome", kFateNames[fate]}};
    AddBytes(json, "key", key.key, context_.notation);
    context_.PrintResult(json, std::string(api_name()) + "\t" + kFateActions[fate] + "\t" +
                                   context_.Encode(key.key) + "\n");
  }
}

std::uint64_t PrefixUndo::keys() const {
  return std::accumulate(counts_.begin(), counts_.end(), std::uint64_t{0});
}

std::string PrefixUndo::Summary() const {
  std::string text = std::string(api_name()) + ": " + std::to_string(keys()) +
                     (keys() == 1 ? " key" : " keys") + " in the archive\n";
  const auto add = [&text](std::uint64_t number, const std::string& what) {
    text += number == 0 ? "" : "  " + std::to_string(number) + " " + what + "\n";
  };
  const std::string would = options_.is_dry_run ? "would be " : "";
  add(count(Fate::kRecreate), would + "recreated");
  add(count(Fate::kRevert), would + "reverted");
  add(leases_kept_, "of those with a lease, which keeps its remaining time");
  add(leases_dropped_, "of those without their lease, so they will not expire");
  add(count(Fate::kUnchanged), "unchanged");
  add(count(Fate::kChanged), options_.overwrites ? "written during the undo, and kept"
                                                 : "changed since, and kept (see --overwrite)");
  add(count(Fate::kLeaseEnded), "skipped, because their lease has ended (see --expired)");
  add(count(Fate::kTooLarge), "skipped, because they exceed the setting etcd-request-max");
  return text;
}

JsonObject PrefixUndo::SummaryJson() const {
  JsonObject json{{"keys", keys()}};
  for (std::size_t fate = 0; fate < counts_.size(); ++fate) {
    json.Add(kFateNames[fate], counts_[fate]);
  }
  json.Add("leases_kept", leases_kept_);
  json.Add("leases_dropped", leases_dropped_);
  return json;
}

}  // namespace firn::cli
