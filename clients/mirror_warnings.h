// SPDX-License-Identifier: Apache-2.0
//
// Keeps the events of a mirror until the program's next read reports them as warnings.
//
// The mirror's thread never enters the interpreter, so a close, an exit or a teardown can always
// wait for that thread. There is no lock, so a forked child can go on using its copy.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "firn/event.h"

namespace firn {

class MirrorWarnings : public std::enable_shared_from_this<MirrorWarnings> {
 public:
  MirrorWarnings() = default;
  MirrorWarnings(const MirrorWarnings&) = delete;
  MirrorWarnings& operator=(const MirrorWarnings&) = delete;
  ~MirrorWarnings() {
    while (TakeNewest()) {
    }
  }

  // For Callbacks::event.
  std::function<void(const Event&)> Listener() {
    return [self = shared_from_this()](const Event& event) {
      if (event.kind == Event::Kind::kMirror) {
        auto* const added = new Warning{event.text, self->newest_};
        while (!self->newest_.compare_exchange_weak(added->older, added)) {
        }
      }
    };
  }

  // Only one thread at a time may call it.
  std::optional<std::string> TakeNewest() {
    Warning* newest = newest_;
    while (newest != nullptr && !newest_.compare_exchange_weak(newest, newest->older)) {
    }
    const std::unique_ptr<Warning> taken(newest);
    return taken != nullptr ? std::optional(std::move(taken->text)) : std::nullopt;
  }

 private:
  struct Warning {
    std::string text;
    Warning* older;
  };

  std::atomic<Warning*> newest_{nullptr};
};

}  // namespace firn
