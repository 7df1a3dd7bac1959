// SPDX-License-Identifier: Apache-2.0
//
// Reads on their way to the driver. Each thread has its own queue, and touches shared memory only
// for its first read after a turn. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "base/striped.h"
#include "replica/types/requests.h"

namespace firn {

class ReadInbox {
 public:
  struct Read {
    ReadCallback reply;
    std::optional<std::uint64_t> age_ms_max;  // Of a stale read.
  };

  // Returns false after Close.
  bool Add(Read read);
  // Returns the queued reads, which stay valid until the next call. One thread at a time.
  std::vector<Read>& Take();
  // The next Take returns the last reads.
  void Close();

 private:
  struct Stripe {
    Mutex mutex;
    std::vector<Read> reads FIRN_GUARDED_BY(mutex);
    bool is_closed FIRN_GUARDED_BY(mutex) = false;
    Stripe* next = nullptr;  // In filled_. Written only while `reads` is empty.
  };

  Striped<Stripe> stripes_;
  std::atomic<Stripe*> filled_{nullptr};  // A stack of the stripes that have reads.
  std::vector<Read> taken_;
};

}  // namespace firn
