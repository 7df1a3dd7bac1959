// SPDX-License-Identifier: Apache-2.0
//
// A queue of bytes on their way to a client. Large pieces can be shared between ropes, so an event
// that goes to thousands of watchers is in memory once. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace firn::rpc {

class Rope {
 public:
  Rope() = default;
  explicit Rope(std::string bytes) : tail_(std::move(bytes)), size_(tail_.size()) {}

  std::size_t size() const { return size_; }
  // Includes what has been read of the first piece, which is freed only as a whole.
  std::size_t held_bytes() const { return size_ + read_; }
  bool empty() const { return size_ == 0; }

  void Append(std::string_view bytes) {
    if (pieces_.empty() && read_ > 0) {
      SealTail();  // Otherwise what was read would never be freed.
    }
    tail_.append(bytes);
    size_ += bytes.size();
  }

  void AppendShared(std::shared_ptr<const std::string> bytes) {
    SealTail();
    size_ += bytes->size();
    pieces_.push_back(std::move(bytes));
  }

  // Requires that nothing was read from `other`.
  void Append(Rope&& other) {
    if (empty()) {
      *this = std::move(other);
      return;
    }
    if (!other.pieces_.empty()) {
      SealTail();
      size_ += other.size_ - other.tail_.size();
      pieces_.splice(pieces_.end(), other.pieces_);
    }
    Append(other.tail_);
  }

  // Moves bytes from the front to the end of `out`, and returns how many.
  std::size_t Read(std::string& out, std::size_t bytes_max) {
    const std::size_t count = std::min(bytes_max, size_);
    for (std::size_t done = 0; done < count;) {
      const std::string& front = pieces_.empty() ? tail_ : *pieces_.front();
      const std::size_t copied = std::min(count - done, front.size() - read_);
      out.append(front, read_, copied);
      done += copied;
      read_ += copied;
      if (read_ == front.size()) {
        pieces_.empty() ? std::string().swap(tail_) : pieces_.pop_front();
        read_ = 0;
      }
    }
    size_ -= count;
    return count;
  }

  std::string ReadAll() {
    std::string all;
    all.reserve(size_);
    Read(all, size_);
    return all;
  }

 private:
  void SealTail() {
    if (!tail_.empty()) {
      pieces_.push_back(std::make_shared<const std::string>(std::exchange(tail_, {})));
    }
  }

  std::list<std::shared_ptr<const std::string>> pieces_;  // These come before the tail.
  std::string tail_;
  std::size_t size_ = 0;
  std::size_t read_ = 0;  // Offset into the first piece, or into the tail if there is none.
};

}  // namespace firn::rpc
