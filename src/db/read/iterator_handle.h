// SPDX-License-Identifier: Apache-2.0
//
// What a firn::Iterator refers to: a DatabaseIterator or a RemoteIterator. A flag tells them apart,
// so that a step over local tables needs no virtual call.
#pragma once

#include <optional>
#include <string_view>

#include "firn/iterator.h"
#include "firn/result.h"
#include "format/expiry.h"

namespace firn::internal {

class IteratorHandle {
 public:
  virtual ~IteratorHandle() = default;
  bool is_remote() const { return is_remote_; }

 protected:
  explicit IteratorHandle(bool is_remote = false) : is_remote_(is_remote) {}

 private:
  const bool is_remote_;
};

// Has the members of firn::Iterator. db/remote implements it.
class RemoteIterator : public IteratorHandle {
 public:
  RemoteIterator() : IteratorHandle(/*is_remote=*/true) {}

  virtual void SkipValues() = 0;
  virtual void SeekToFirst() = 0;
  virtual void SeekToLast() = 0;
  virtual void Seek(std::string_view target) = 0;
  virtual void SeekForPrev(std::string_view target) = 0;
  virtual void Next() = 0;
  virtual void Prev() = 0;
  virtual bool valid() const = 0;
  virtual std::string_view key() const = 0;
  virtual std::string_view value() const = 0;
  virtual std::optional<UnixTime> expires() const = 0;
  virtual Result<void> status() const = 0;
};

}  // namespace firn::internal
