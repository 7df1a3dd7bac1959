// SPDX-License-Identifier: Apache-2.0
//
// The public Iterator and ScanRange, which forward to an IteratorHandle.
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "base/check.h"
#include "db/read/database_iterator.h"
#include "firn/iterator.h"

namespace firn {
namespace {

template <typename Call>
[[gnu::always_inline]] inline auto Forward(internal::IteratorHandle& handle, const Call& call) {
  if (handle.is_remote()) [[unlikely]] {
    return call(static_cast<internal::RemoteIterator&>(handle));
  }
  return call(static_cast<internal::DatabaseIterator&>(handle));
}

}  // namespace

Iterator::Iterator(std::unique_ptr<internal::DatabaseIterator> implementation)
    : implementation_(std::move(implementation)) {}
Iterator::Iterator(std::unique_ptr<internal::RemoteIterator> implementation)
    : implementation_(std::move(implementation)) {}
Iterator::Iterator(Iterator&&) noexcept = default;
Iterator& Iterator::operator=(Iterator&&) noexcept = default;
Iterator::~Iterator() = default;

void Iterator::SkipValues() {
  Forward(*implementation_, [](auto& to) { to.SkipValues(); });
}
void Iterator::SeekToFirst() {
  Forward(*implementation_, [](auto& to) { to.SeekToFirst(); });
}
void Iterator::SeekToLast() {
  Forward(*implementation_, [](auto& to) { to.SeekToLast(); });
}
void Iterator::Seek(std::string_view target) {
  Forward(*implementation_, [target](auto& to) { to.Seek(target); });
}
void Iterator::SeekForPrev(std::string_view target) {
  Forward(*implementation_, [target](auto& to) { to.SeekForPrev(target); });
}
void Iterator::Next() {
  Forward(*implementation_, [](auto& to) {
    FIRN_CHECK(to.valid());
    to.Next();
  });
}
void Iterator::Prev() {
  Forward(*implementation_, [](auto& to) {
    FIRN_CHECK(to.valid());
    to.Prev();
  });
}
bool Iterator::valid() const {
  return Forward(*implementation_, [](auto& to) { return to.valid(); });
}
std::string_view Iterator::key() const {
  return Forward(*implementation_, [](auto& to) { return to.key(); });
}
std::string_view Iterator::value() const {
  return Forward(*implementation_, [](auto& to) { return to.value(); });
}
std::optional<std::chrono::system_clock::time_point> Iterator::expires() const {
  const std::optional<UnixTime> time =
      Forward(*implementation_, [](auto& to) { return to.expires(); });
  return time ? std::optional(TimePointOf(*time)) : std::nullopt;
}
Result<void> Iterator::status() const {
  return Forward(*implementation_, [](auto& to) { return to.status(); });
}

ScanRange::ScanRange(Iterator iterator, bool reverse)
    : iterator_(std::move(iterator)), reverse_(reverse) {}

ScanRange::ScanRange(ScanRange&& other) noexcept
    : iterator_(std::move(other.iterator_)),
      reverse_(other.reverse_),
      status_was_read_(std::exchange(other.status_was_read_, true)) {}

ScanRange::~ScanRange() {
  if (status_was_read_) {
    return;
  }
  if (Result<void> status = iterator_.status(); !status) {
    std::fprintf(stderr, "firn: a scan failed and its status was never read: %s\n",
                 status.error().Describe().c_str());
    std::abort();
  }
}

void ScanRange::SkipValues() { iterator_.SkipValues(); }

ScanRange::Cursor ScanRange::begin() {
  status_was_read_ = false;
  if (reverse_) {
    iterator_.SeekToLast();
  } else {
    iterator_.SeekToFirst();
  }
  return Cursor(this);
}

ScanRange::Cursor& ScanRange::Cursor::operator++() {
  if (range_->reverse_) {
    range_->iterator_.Prev();
  } else {
    range_->iterator_.Next();
  }
  return *this;
}

Result<void> ScanRange::status() {
  status_was_read_ = true;
  return iterator_.status();
}

}  // namespace firn
