// SPDX-License-Identifier: Apache-2.0
#include "scan.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace firn::python {
namespace {

constexpr std::size_t kFetchMax = 1024;
constexpr std::size_t kFetchBytes = std::size_t{256} << 10;

}  // namespace

bool Scan::done() {
  if (is_fetching_) {
    throw py::value_error("another thread is using this iterator: take one for each");
  }
  if (next_ == entries_.size()) {
    Fetch();
  }
  return entries_.empty();
}

py::object Scan::Next() {
  if (done()) {
    throw py::stop_iteration();
  }
  const Ends ends = entries_[next_++];
  const std::string_view bytes = bytes_;
  const std::string_view key = bytes.substr(begin_, ends.key - begin_);
  const std::string_view value = bytes.substr(ends.key, ends.value - ends.key);
  begin_ = ends.value;
  switch (yields_) {
    case Yields::kKeys: return BytesOf(key);
    case Yields::kValues: return BytesOf(value);
    case Yields::kEntries: break;
  }
  return py::make_tuple(BytesOf(key), BytesOf(value));
}

void Scan::Fetch() {
  entries_.clear();
  next_ = begin_ = 0;
  if (iterator_ == nullptr) {
    return;
  }
  const std::shared_ptr<Iterator> iterator = iterator_->Use();
  is_fetching_ = true;
  const Result<void> fetched = WithoutGil([&] { return FetchFrom(*iterator); });
  is_fetching_ = false;
  if (!fetched || entries_.empty()) {
    iterator_ = nullptr;  // It pins obsolete tables.
    entries_.clear();
  }
  Value(fetched);
}

Result<void> Scan::FetchFrom(Iterator& iterator) {
  bytes_.clear();
  while (entries_.size() < fetches_ && bytes_.size() < kFetchBytes) {
    if (!std::exchange(has_begun_, true)) {
      reverse_ ? iterator.SeekToLast() : iterator.SeekToFirst();
    } else if (iterator.valid()) {
      reverse_ ? iterator.Prev() : iterator.Next();
    }
    if (!iterator.valid()) {
      break;
    }
    bytes_.append(yields_ == Yields::kValues ? std::string_view() : iterator.key());
    const std::size_t key = bytes_.size();
    bytes_.append(yields_ == Yields::kKeys ? std::string_view() : iterator.value());
    entries_.push_back({key, bytes_.size()});
  }
  fetches_ = std::min(2 * fetches_, kFetchMax);
  // Entries read before an error are valid, so defer the error to the next fetch.
  return entries_.empty() ? iterator.status() : Result<void>();
}

}  // namespace firn::python
