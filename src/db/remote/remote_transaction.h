// SPDX-License-Identifier: Apache-2.0
//
// A transaction on a cluster. It reads from one snapshot, keeps its writes, and commits them
// together with the checks of what it has read (decision 45).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "db/remote/remote_iterator.h"
#include "db/write/open_transaction.h"

namespace firn::remote {

class RemoteTransaction final : public internal::OpenTransaction {
 public:
  // The first keys that a transaction got from each keyspace, by its number.
  using FirstKeys = std::map<std::uint32_t, std::vector<std::string>>;

  // Opens its snapshot with the first read. A get of one of `likely_keys` also fetches the others
  // of its keyspace, so that a repeated attempt is short. `hold` may be null.
  explicit RemoteTransaction(const std::shared_ptr<RemoteDatabase>& remote,
                             std::shared_ptr<Hold> hold = nullptr, FirstKeys likely_keys = {},
                             ReadView::Use use = ReadView::Use::kTransaction);
  ~RemoteTransaction() override { EndHold(); }
  // Requires a transaction on a cluster.
  static RemoteTransaction& Of(Transaction& transaction) {
    return static_cast<RemoteTransaction&>(transaction.handle());
  }

  void Select(const Keyspaces::Reference& keyspace) override;
  void SetWriteOptions(const WriteOptions& options) override;
  Result<std::optional<std::string>> Get(std::string_view key, ReadMode mode) override;
  Result<Values> MultiGet(std::span<const std::string_view> keys) override;
  Iterator NewIterator(const ScanOptions& options) override;
  void Write(const WriteBatch& batch) override;
  Result<void> Commit(const WriteOptions& options) override;
  TransactionKeys UsedKeys() const override;

  // The calls above wait for these.
  Task<Values> ReadKeys(std::span<const std::string_view> keys, ReadMode mode);
  std::unique_ptr<PagedIterator> NewPagedIterator(const ScanOptions& options);
  Task<void> SendCommit(WriteOptions options);
  // Call it before an attempt's error is reported, because old reads may have caused that. Returns
  // the error to report instead, if there is one.
  Task<void> ValidateFailure();

  void EndHold();
  ReadView& view() const { return *view_; }
  // Whether the snapshot was lost before a commit was sent, so that nothing is written.
  bool is_lost() const { return view_->is_lost() && !has_sent_commit_; }
  bool has_conflicted() const { return has_conflicted_; }
  // From the end of the first read, which may wait for a hold, to the start of the commit.
  std::chrono::nanoseconds run_time() const { return run_time_; }
  void AddUsedKeyspaces(KeyspacesByNumber& keyspaces) const;
  const FirstKeys& first_keys() const { return first_keys_; }

 private:
  Result<void> CheckUsable() const;
  // Marks the selected keyspace as used.
  const std::shared_ptr<KeyspaceInTransaction>& Current();
  Task<Values> ReadStored(std::span<const std::string_view> keys, ReadMode mode);
  Task<void> Prefetch(std::string_view key);
  Result<void> AddWrites(std::string_view operations);
  // Returns a conflict unless the transaction has written to the dropped keyspace.
  Task<void> ExplainDrop(const Error& not_found) const;
  std::vector<Check> Checks() const;

  const std::shared_ptr<Hold> hold_;
  const std::shared_ptr<ReadView> view_;
  Keyspaces::Reference selected_;
  std::map<std::uint32_t, std::shared_ptr<KeyspaceInTransaction>> keyspaces_;
  std::vector<Mutation> mutations_;  // They refer to keyspaces_.
  std::optional<WriteOptions> write_options_;
  std::size_t mutations_without_options_ = 0;  // These first ones get the commit's options.
  KeySet scan_bounds_;
  FirstKeys first_keys_;
  FirstKeys likely_keys_;
  bool has_sent_commit_ = false;
  bool has_validated_ = false;  // Or has tried to.
  bool has_conflicted_ = false;
  std::chrono::nanoseconds run_time_{0};
};

}  // namespace firn::remote
