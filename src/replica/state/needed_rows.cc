// SPDX-License-Identifier: Apache-2.0
#include "replica/state/needed_rows.h"

#include <string_view>
#include <utility>
#include <variant>

#include "base/check.h"
#include "db/engine.h"
#include "etcd/auth.h"
#include "etcd/command.h"
#include "replica/state/historical_reader.h"
#include "replica/state/read_checks.h"
#include "replica/types/commit_list.h"

namespace firn {
namespace {

struct RowCollector {
  // A transaction usually compares the key that it then writes.
  void Add(std::string name) const {
    if (rows.names.empty() || rows.names.back() != name) {
      rows.names.push_back(std::move(name));
    }
  }
  void AddKeys(const etcd::KeyInterval& keys) const {
    keys.is_one_key() ? Add(etcd::KeyRowName(keys.key))
                      : rows.ranges.push_back(etcd::KeyRowsOf(keys));
  }
  void AddValues(const etcd::KeyInterval& keys) const {
    keys.is_one_key() ? Add(etcd::ValueRowName(keys.key))
                      : rows.ranges.push_back(etcd::ValueRowsOf(keys));
  }

  void operator()(const etcd::Txn& txn) const {
    for (const etcd::Compare& compare : txn.compares) {
      if (compare.target == etcd::Compare::Target::kValue) {
        AddValues(compare.keys);
      }
      AddKeys(compare.keys);
    }
    for (const std::vector<etcd::Operation>* branch : {&txn.success, &txn.failure}) {
      for (const etcd::Operation& operation : *branch) {
        std::visit(*this, operation.what);
      }
    }
  }
  void operator()(const etcd::Put& put) const {
    Add(etcd::KeyRowName(put.key));
    if (put.lease != 0) {
      Add(etcd::LeaseRowName(put.lease));
    }
  }
  void operator()(const etcd::Delete& deletion) const { AddKeys(deletion.keys); }
  void operator()(const etcd::Grant& grant) const { Add(etcd::LeaseRowName(grant.lease)); }
  void operator()(const etcd::Revoke& revoke) const {
    Add(etcd::LeaseRowName(revoke.lease));
    Add(etcd::RenewalRowName(revoke.lease));
    rows.leases.push_back(revoke.lease);
  }
  void operator()(const etcd::Compact& compact) const {
    Add(etcd::HistoryRowName(static_cast<std::uint64_t>(compact.revision)));
  }
  void operator()(const etcd::ChangeAuth&) const { rows.ranges.push_back(etcd::AuthRows()); }
  void operator()(const etcd::Import& imported) const {
    for (const etcd::Import::Revision& revision : imported.revisions) {
      for (const etcd::ImportedKey& key : revision.keys) {
        Add(etcd::KeyRowName(key.key));
      }
    }
  }
  void operator()(const auto&) const {}

  NeededRows& rows;
};

Result<void> LoadKeysOfLease(const Engine& engine, std::uint64_t lease) {
  constexpr std::size_t kKeysAtOnce = 256;
  const auto attached = OpenRows(engine, etcd::LeaseKeyRowsOf(lease));
  while (attached->valid()) {
    NeededRows keys;
    for (; attached->valid() && keys.names.size() < kKeysAtOnce; attached->Next()) {
      keys.names.push_back(etcd::KeyRowName(etcd::KeyOfLeaseRow(attached->name())));
    }
    FIRN_TRY(keys.LoadNamed(engine));
  }
  return attached->status();
}

bool IsInMemtable(const Engine& engine, std::string_view name) {
  const auto read = engine.GetInMemory(name, nullptr, ReadMode::kKeysOnly);
  return read && read->has_value() && (*read)->trace.source == ReadTrace::kMemtable;
}

void AddRowsOf(const EncodedMutations& mutations, NeededRows& rows, const Engine* leader) {
  constexpr std::uint64_t kLookupsMax = 1'024;  // They run on the driver's thread.
  const bool may_look_up = leader != nullptr && mutations.count <= kLookupsMax;
  mutations.ForEach([&](const Mutation& mutation) {
    const bool is_checked_add = mutation.add_mode != Mutation::AddMode::kUnchecked;
    if (is_checked_add || mutation.kind == Mutation::Kind::kAppend) {
      std::string name = StoredKeyOf(mutation.span.keyspace, mutation.span.start);
      if (!is_checked_add || !may_look_up || !IsInMemtable(*leader, name)) {
        RowCollector{rows}.Add(std::move(name));
      }
    }
  });
}

void AddRowsOf(CommitCommand commit, NeededRows& rows) {
  for (const ReadCheck& check : std::exchange(commit.checks, {})) {
    if (check.span.is_range) {
      commit.checks.push_back(check);
    } else {
      rows.probed_names.push_back(StoredKeyOf(check.span.keyspace, check.span.start));
    }
  }
  if (!commit.checks.empty()) {
    rows.checks.push_back(Encode(commit));
  }
}

Result<void> LoadCheckedRanges(const Engine& engine, std::string_view encoded) {
  FIRN_TRY_ASSIGN(const CommitCommand commit, DecodeCommit(encoded));
  return LoadCheckedRows(commit.checks, engine);
}

}  // namespace

void NeededRows::Add(const Command& command, const Engine* leader) {
  const RowCollector collector{*this};
  if (command.condition.kind != Condition::Kind::kNone) {
    const bool is_probed = ReadModeOf(command.condition) == ReadMode::kKeysOnly;
    (is_probed ? probed_names : names).emplace_back(command.condition.key);
  }
  if (command.kind == Command::Kind::kCommit) {
    SplitCommit commit = SplitCheckedCommit(command.operations);
    AddRowsOf(commit.mutations, *this, leader);
    AddRowsOf(std::move(commit.head), *this);
  } else if (command.kind == Command::Kind::kCommitList) {
    ForEachListedCommit(command, [&](const Command& commit) { Add(commit, leader); });
  } else if (command.kind == Command::Kind::kKeyspace) {
    using enum KeyspaceCommand::Kind;
    const KeyspaceCommand::Kind kind = DecodeKeyspaceCommand(command.operations).value().kind;
    if (kind == kCreate) {
      AddRowsOf({.checks = {{kSpanUnderMark}}}, *this);
    } else if (kind == kKeepChanges || kind == kKeepChangesAtLeast) {
      AddRowsOf({.checks = {{Span{.is_range = true}}}}, *this);
    }
  }
  if (command.kind != Command::Kind::kEtcd) {
    return;
  }
  if (const Result<etcd::Request> request = etcd::DecodeRequest(command.operations)) {
    std::visit(collector, request->command);
  }
}

Result<void> NeededRows::LoadNamed(const Engine& engine) const {
  const std::vector<std::string_view> views(names.begin(), names.end());
  FIRN_TRY(engine.MultiGet(views, {}));
  const std::vector<std::string_view> probed(probed_names.begin(), probed_names.end());
  FIRN_TRY(engine.MultiGet(probed, {}, ReadMode::kKeysOnly));
  return {};
}

Result<void> NeededRows::Load(const Engine& engine) const {
  FIRN_TRY(LoadNamed(engine));
  for (const etcd::RowRange& range : ranges) {
    const auto rows = OpenRows(engine, range);
    for (; rows->valid(); rows->Next()) {
      static_cast<void>(rows->value());  // It may be in a blob file.
    }
    FIRN_TRY(rows->status());
  }
  for (const std::uint64_t lease : leases) {
    FIRN_TRY(LoadKeysOfLease(engine, lease));
  }
  for (const std::string& commit : checks) {
    FIRN_TRY(LoadCheckedRanges(engine, commit));
  }
  return {};
}

void PutNeededRows(std::string& out, const NeededRows& rows) {
  PutVarint(out, rows.names.size() + rows.probed_names.size());
  for (const std::vector<std::string>* names : {&rows.names, &rows.probed_names}) {
    for (const std::string& name : *names) {
      PutString(out, name);
    }
  }
  PutVarint(out, rows.ranges.size() + rows.checks.size());
  for (const etcd::RowRange& range : rows.ranges) {
    PutString(out, range.from);
    PutString(out, range.to);
  }
  for (const std::string& commit : rows.checks) {  // No range has an empty end.
    PutString(out, commit);
    PutString(out, {});
  }
  PutVarint(out, rows.leases.size());
  for (const std::uint64_t lease : rows.leases) {
    PutVarint(out, lease);
  }
}

NeededRows TakeNeededRows(Decoder& in) {
  NeededRows rows;
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    rows.names.emplace_back(in.String());
  }
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    etcd::RowRange range{.from = std::string(in.String()), .to = std::string(in.String())};
    range.to.empty() ? rows.checks.push_back(std::move(range.from))
                     : rows.ranges.push_back(std::move(range));
  }
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    rows.leases.push_back(in.Varint());
  }
  return rows;
}

}  // namespace firn
