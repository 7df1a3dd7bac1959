// SPDX-License-Identifier: Apache-2.0
#include "db/remote/remote_iterator.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "db/remote/page_window.h"
#include "db/remote/spans.h"

namespace firn::remote {
namespace {

class MergedRows final : public PagedIterator {
 public:
  explicit MergedRows(const Error& error) : stored_(nullptr, nullptr, {}), usable_(error) {}
  MergedRows(std::shared_ptr<ReadView> view, Keyspaces::Reference keyspace, ScanBounds bounds,
             std::shared_ptr<KeyspaceInTransaction> transaction)
      : stored_(std::move(view), std::move(keyspace), std::move(bounds)),
        transaction_(std::move(transaction)),
        visible_writes_(transaction_ != nullptr ? transaction_->writes.count() : 0) {}

  Task<void> ReadFirstPage(bool is_forward) override {
    while (usable_ && !stored_.Find(EdgeOf(!is_forward), is_forward)) {
      const Result<void> fetched = co_await stored_.FetchPage();
      if (!fetched && fetched.error() == CancelledCall()) {
        co_return fetched;
      }
      usable_ = fetched;
    }
    co_return usable_;
  }

  void LeavePagesToCaller() override { may_block_ = false; }
  bool lacks_page() const override { return lacks_page_; }

  Task<void> FinishMove() override {
    while (lacks_page_) {
      FIRN_CO_TRY(co_await stored_.FetchPage());
      Search();
    }
    co_return {};
  }

  void SkipValues() override {
    stored_.SkipValues();
    skips_values_ = true;
  }
  void SeekToFirst() override { SeekFrom("", /*is_forward=*/true); }
  void SeekToLast() override { SeekFrom(std::nullopt, /*is_forward=*/false); }
  void Seek(std::string_view target) override { SeekFrom(target, /*is_forward=*/true); }
  void SeekForPrev(std::string_view target) override {
    SeekFrom(KeyAfter(target), /*is_forward=*/false);
  }
  void Next() override { Move(PassKey(/*is_forward=*/true), /*is_forward=*/true); }
  void Prev() override { Move(PassKey(/*is_forward=*/false), /*is_forward=*/false); }

  bool valid() const override { return is_valid_; }
  std::string_view key() const override { return current_.key; }
  std::string_view value() const override {
    return skips_values_ ? std::string_view() : current_.value;
  }
  std::optional<UnixTime> expires() const override {
    const UnixTime time(std::min<std::uint64_t>(current_.expires_at_ms, INT64_MAX));
    return time.count() != 0 ? std::optional(time) : std::nullopt;
  }
  Result<void> status() const override { return usable_ ? status_ : usable_; }

 private:
  // The cut at which a scan in this direction ends.
  Cut EdgeOf(bool is_forward) const {
    return is_forward ? Cut(stored_.bounds().upper) : Cut(stored_.bounds().lower);
  }

  // Returns the cut beyond the current key.
  Cut PassKey(bool is_forward) {
    return cut_.assign(current_.key).append(is_forward ? 1 : 0, '\0');
  }

  Cut WithinBounds(Cut cut) const {
    return std::clamp(cut, EdgeOf(/*is_forward=*/false), EdgeOf(/*is_forward=*/true), Precedes);
  }

  void SeekFrom(Cut from, bool is_forward) {
    from = WithinBounds(from);
    Move(from ? Cut(cut_.assign(*from)) : from, is_forward);  // The target may lie in the page.
  }

  void Move(Cut from, bool is_forward) {
    from_ = from;
    is_forward_ = is_forward;
    Search();
    if (lacks_page_ && may_block_) {
      if (Result<void> finished = FinishMove().Wait(); !finished) {
        status_ = std::move(finished);
      }
    }
  }

  // Goes on with the move, as far as the current page allows.
  void Search() {
    is_valid_ = lacks_page_ = false;
    if (usable_) {
      status_ = stored_.view().is_inherited() ? stored_.view().status()
                : transaction_ != nullptr     ? FindWithOwnWrites(from_, is_forward_)
                                              : FindStored();
    }
  }

  const Entry* FindRow(Cut from) {
    const std::optional<const Entry*> row = stored_.Find(from, is_forward_);
    lacks_page_ = !row;
    return row.value_or(nullptr);
  }

  Result<void> FindStored() {
    const Entry* const row = FindRow(from_);
    is_valid_ = row != nullptr;
    current_ = is_valid_ ? *row : Entry{};
    return {};
  }

  // It advances `from`, so that it can continue there.
  Result<void> FindWithOwnWrites(Cut& from, bool is_forward) {
    for (;; from = PassKey(is_forward)) {
      const Cut start =
          WithinBounds(transaction_->writes.SkipDeleted(from, is_forward, visible_writes_));
      const Entry* row = FindRow(start);
      if (lacks_page_) {
        return {};
      }
      if (const Cut own = FindNearerOwnKey(from, row, is_forward)) {
        current_ = {.key = *own};
        row = nullptr;
      } else if (row != nullptr) {
        current_ = *row;
      } else {
        NoteVisit(start, EdgeOf(is_forward), nullptr, is_forward);
        return {};
      }
      NoteVisit(start, is_forward ? KeyAfter(current_.key) : current_.key, row, is_forward);
      FIRN_TRY_ASSIGN(is_valid_, ApplyOwnWrites(row != nullptr));
      if (is_valid_) {
        return {};
      }
    }
  }

  // Returns the first written key that the search meets before `row` or the bound.
  Cut FindNearerOwnKey(Cut from, const Entry* row, bool is_forward) const {
    const Cut own = transaction_->writes.FindKey(from, is_forward);
    const bool is_nearer = row != nullptr
                               ? (is_forward ? Precedes(own, row->key) : Precedes(row->key, own))
                               : Precedes(own, EdgeOf(is_forward)) == is_forward;
    return is_nearer ? own : std::nullopt;
  }

  // The range is empty if `to` lies in a part that the search has skipped.
  void NoteVisit(Cut from, Cut to, const Entry* row, bool is_forward) {
    if (const Cut lower = is_forward ? from : to) {
      transaction_->checks.AddRange(*lower, is_forward ? to : from,
                                    row != nullptr ? Cut(row->key) : std::nullopt);
    }
  }

  // Without a read, the transaction does not know the cluster's time.
  std::uint64_t NowMs() const {
    const ReadView& view = stored_.view();
    return view.point().cluster_id != 0
               ? view.point().time_ms
               : static_cast<std::uint64_t>(view.database().clock().UnixNow().count());
  }

  // Returns whether the current key exists for the transaction.
  Result<bool> ApplyOwnWrites(bool is_stored) {
    const OwnWrites::Effect effect = transaction_->writes.EffectOn(current_.key, visible_writes_);
    if (effect.is_none()) {
      return is_stored;
    }
    if (is_stored && !effect.replaces) {
      own_value_ = current_.value;
    } else {
      own_value_.reset();
      const std::chrono::milliseconds of_keyspace(
          transaction_->keyspace != nullptr ? transaction_->keyspace->expire_after_ms.load() : 0);
      const std::chrono::milliseconds lifetime =
          effect.lifetime.value_or(of_keyspace.count() > 0 ? of_keyspace : kNeverExpires);
      current_.expires_at_ms =
          lifetime == kNeverExpires
              ? 0
              : NowMs() + static_cast<std::uint64_t>(std::max<std::int64_t>(lifetime.count(), 0));
    }
    FIRN_TRY(effect.ApplyTo(current_.key, own_value_,
                            skips_values_ ? ReadMode::kKeysOnly : ReadMode::kValues));
    current_.value = own_value_ ? std::string_view(*own_value_) : std::string_view();
    return own_value_.has_value();
  }

  PageWindow stored_;
  const std::shared_ptr<KeyspaceInTransaction> transaction_;  // May be null.
  const std::size_t visible_writes_ = 0;
  Result<void> usable_;
  Result<void> status_;  // Of the last move.
  bool is_valid_ = false;
  bool skips_values_ = false;
  Entry current_;
  std::string cut_;
  Cut from_;  // Where the last move searches. It refers to cut_.
  bool is_forward_ = true;
  bool lacks_page_ = false;
  bool may_block_ = true;
  std::optional<std::string> own_value_;
};

}  // namespace

std::unique_ptr<PagedIterator> NewPagedIterator(
    const Result<std::shared_ptr<ReadView>>& view, const Keyspaces::Reference& keyspace,
    const ScanOptions& options, std::shared_ptr<KeyspaceInTransaction> transaction) {
  Result<ScanBounds> bounds = view ? BoundsOf(options) : view.error();
  if (!bounds) {
    return std::make_unique<MergedRows>(bounds.error());
  }
  if (Precedes(bounds->upper, bounds->lower)) {
    bounds->upper = bounds->lower;
  }
  return std::make_unique<MergedRows>(*view, keyspace, *std::move(bounds), std::move(transaction));
}

Iterator NewRemoteIterator(const std::shared_ptr<RemoteDatabase>& database,
                           const Keyspaces::Reference& keyspace, const ScanOptions& options) {
  std::unique_ptr<PagedIterator> iterator =
      NewPagedIterator(ViewFor(database, options.snapshot), keyspace, options);
  if (options.snapshot == nullptr) {
    static_cast<void>(iterator->ReadFirstPage(!options.reverse).Wait());  // Its status tells.
  }
  return Iterator(std::move(iterator));
}

}  // namespace firn::remote
