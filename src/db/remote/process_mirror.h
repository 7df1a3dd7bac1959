// SPDX-License-Identifier: Apache-2.0
//
// Gives each process its own mirror. A forked child abandons its parent's, whose threads are
// missing, and starts to copy at its first call. Thread-safe, and has no lock.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include "base/fork.h"
#include "db/remote/mirror_keeper.h"

namespace firn::remote {

class ProcessMirror {
 public:
  ProcessMirror(Connection& connection, MirrorSetup setup,
                std::function<void(const Event&)> on_event)
      : connection_(connection), setup_(std::move(setup)), on_event_(std::move(on_event)) {}
  ~ProcessMirror() {
    if (Slot* const slot = slot_.load(); slot != nullptr && !slot->is_inherited()) {
      const std::unique_ptr<Slot> ended(slot);
    }
  }
  ProcessMirror(const ProcessMirror&) = delete;
  ProcessMirror& operator=(const ProcessMirror&) = delete;

  // It lasts as long as this object.
  MirrorKeeper& keeper() {
    Slot* const slot = slot_.load();
    return slot != nullptr && !slot->is_inherited() ? **slot : Replace(slot);
  }

  void Close() {
    is_closed_ = true;
    if (Slot* const slot = slot_.load(); slot != nullptr && !slot->is_inherited()) {
      (*slot)->Stop();
    }
  }

 private:
  using Slot = ForkSafe<MirrorKeeper>;

  [[gnu::noinline]] MirrorKeeper& Replace(Slot* old) {
    auto own = std::make_unique<Slot>(connection_, setup_, on_event_);
    if (!slot_.compare_exchange_strong(old, own.get())) {
      return **old;
    }
    MirrorKeeper& keeper = **own.release();
    is_closed_ ? keeper.Stop() : keeper.Start();
    return keeper;
  }

  Connection& connection_;
  const MirrorSetup setup_;
  const std::function<void(const Event&)> on_event_;
  std::atomic<Slot*> slot_{nullptr};
  std::atomic<bool> is_closed_{false};
};

}  // namespace firn::remote
