// SPDX-License-Identifier: Apache-2.0
//
// Applies the commands that write firn.v1's keys: plain writes, commits and keyspace commands. A
// command that is refused writes nothing. Errors are fatal, as for StateMachine::Apply. Not
// thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "db/engine.h"
#include "format/keyspace_row.h"
#include "replica/state/append_limit.h"
#include "replica/state/change_rows.h"
#include "replica/state/checked_adds.h"
#include "replica/state/database_row.h"
#include "replica/state/group_batch.h"
#include "replica/types/database_commands.h"

namespace firn {

class DatabaseWriter {
 public:
  // Part of the format.
  static constexpr std::size_t kKeyspacesMax = 100'000;

  // The engine must outlive the writer.
  explicit DatabaseWriter(Engine& engine) : engine_(engine) {}
  // Reads the database row and the keyspaces, so that no write waits for them in a cold table.
  Result<void> Load();

  std::size_t keyspace_count() const { return keyspaces_.size() - keyspaces_.count(""); }

  Result<Outcome> Run(const Command& command, GroupBatch& batch);
  // Makes all followers of changes start again.
  void RestartChanges(GroupBatch& batch);
  // Call after the last command.
  void FinishGroup(GroupBatch& batch);

 private:
  Result<Outcome> RunWrite(const Command& command, GroupBatch& batch);
  Result<Outcome> RunCommit(std::string_view encoded, GroupBatch& batch);
  Result<Outcome> RunCommitList(std::string_view encoded, GroupBatch& batch);
  // Deletes a range of the default keyspace, or all keys of one that is dropped.
  Outcome DeleteRange(const Span& range, std::string_view dropped_name, GroupBatch& batch);
  // The mutation's expiry is resolved.
  void WriteMutation(const Mutation& mutation, GroupBatch& batch);
  // `text` is the sum, and must outlive `changes`.
  void WriteSum(Mutation add, const CheckedAdd& checked, std::string_view text, GroupBatch& batch,
                ChangeWriter& changes);

  Result<Outcome> RunKeyspaceCommand(const KeyspaceCommand& command, GroupBatch& batch);
  Result<void> StartChanges(GroupBatch& batch);
  std::optional<KeyspaceRow> FindKeyspace(std::string_view name) const;
  void RememberKeyspace(std::string_view name, const KeyspaceRow& row);
  Result<Outcome> CreateKeyspace(const KeyspaceCommand& command, GroupBatch& batch);
  Outcome WriteKeyspace(std::string_view name, const KeyspaceRow& row, GroupBatch& batch);

  Engine& engine_;
  DatabaseRow row_;
  DatabaseRow stored_row_;
  std::map<std::string, KeyspaceRow, std::less<>> keyspaces_;  // With the next number, under "".
  AppendLimit append_limit_;
};

}  // namespace firn
