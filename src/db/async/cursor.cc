// SPDX-License-Identifier: Apache-2.0
#include "db/async/cursor.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "db/remote/task_runner.h"

namespace firn::async {

void Cursor::Attach(Iterator iterator) {
  iterator_.emplace(std::move(iterator));
  if (mode_ == ReadMode::kKeysOnly) {
    iterator_->SkipValues();
  }
}

void Cursor::Attach(std::unique_ptr<remote::PagedIterator> iterator, bool needs_state) {
  paged_ = iterator.get();
  paged_->LeavePagesToCaller();
  needs_state_ = needs_state;
  Attach(Iterator(std::move(iterator)));
}

Task<void> Cursor::Open() { return OpenIn(shared_from_this()); }

Task<void> Cursor::OpenIn(std::shared_ptr<Cursor> self) {
  FIRN_CO_TRY_ASSIGN(const Source::Access access,
                     co_await self->source_->EnterWithCursor(self->steps_));
  FIRN_CO_TRY_ASSIGN(const Turns::Turn turn, co_await self->turns_->Take());
  if (self->needs_state_) {
    FIRN_CO_TRY(co_await self->paged_->ReadFirstPage(!self->is_reverse_));
    self->needs_state_ = false;
  }
  co_return self->iterator_->status();
}

Task<Rows> Cursor::Read(Step step) { return ReadIn(shared_from_this(), std::move(step)); }

Task<Rows> Cursor::ReadIn(std::shared_ptr<Cursor> self, Step step) {
  FIRN_CO_TRY_ASSIGN(const Source::Access access,
                     co_await self->source_->EnterWithCursor(self->steps_));
  FIRN_CO_TRY_ASSIGN(const Turns::Turn turn, co_await self->turns_->Take());
  FIRN_CO_TRY(co_await self->RunStep(step, access));
  co_return self->TakeRows(step.rows);
}

Result<Rows> Cursor::ReadOnThisThread(const Step& step) {
  FIRN_TRY(Collect(step).Wait());
  return TakeRows(step.rows);
}

Rows Cursor::TakeRows(std::size_t count) {
  if (rows_.size() <= count) {
    return std::exchange(rows_, {});
  }
  const auto end = rows_.begin() + static_cast<std::ptrdiff_t>(count);
  Rows first(std::make_move_iterator(rows_.begin()), std::make_move_iterator(end));
  rows_.erase(rows_.begin(), end);
  return first;
}

Task<std::uint64_t> Cursor::Count() { return CountIn(shared_from_this()); }

Task<std::uint64_t> Cursor::CountIn(std::shared_ptr<Cursor> self) {
  FIRN_CO_TRY_ASSIGN(const Source::Access access,
                     co_await self->source_->EnterWithCursor(self->steps_));
  FIRN_CO_TRY_ASSIGN(const Turns::Turn turn, co_await self->turns_->Take());
  const Step step{.rows = 4'096};
  for (std::uint64_t count = 0;; self->rows_.clear()) {
    FIRN_CO_TRY(co_await self->RunStep(step, access));
    if (self->rows_.empty()) {
      co_return count;
    }
    count += self->rows_.size();
  }
}

Task<void> Cursor::RunStep(const Step& step, const Source::Access& access) {
  if (paged_ == nullptr) {
    const auto job = [&] { return Collect(step).Wait(); };
    co_return co_await Offload(JobKind::kRead, job);
  }
  const Result<void> collected = co_await Collect(step);
  access.NoteOutcome(collected ? nullptr : &collected.error());
  co_return collected;
}

Task<void> Cursor::Collect(const Step& step) {
  if (needs_state_) {
    FIRN_CO_TRY(co_await paged_->ReadFirstPage(!is_reverse_));
    needs_state_ = false;
  }
  if (step.target) {
    rows_.clear();
    Move(step.target);
  }
  for (std::size_t bytes = 0; rows_.size() < step.rows && bytes < step.bytes;) {
    if (!is_row_new_) {
      Move(std::nullopt);
    }
    if (paged_ != nullptr && paged_->lacks_page()) {
      if (step.may_end_with_page && !rows_.empty()) {
        break;
      }
      FIRN_CO_TRY(co_await paged_->FinishMove());
    }
    is_row_new_ = false;
    if (!iterator_->valid()) {
      co_return iterator_->status();
    }
    bytes += iterator_->key().size() + iterator_->value().size();
    rows_.push_back(
        {std::string(iterator_->key()), std::string(iterator_->value()), iterator_->expires()});
  }
  co_return iterator_->status();
}

void Cursor::Move(const std::optional<std::string>& target) {
  if (target) {
    is_reverse_ ? iterator_->SeekForPrev(*target) : iterator_->Seek(*target);
  } else if (!has_moved_) {
    is_reverse_ ? iterator_->SeekToLast() : iterator_->SeekToFirst();
  } else if (iterator_->valid()) {
    is_reverse_ ? iterator_->Prev() : iterator_->Next();
  }
  has_moved_ = is_row_new_ = true;
}

}  // namespace firn::async
