// SPDX-License-Identifier: Apache-2.0
//
// Postpones work until the current thread has finished a burst of activity, such as one round of an
// event loop. Many requests then share one wake-up or one write. The end of a scope holds no lock,
// so the thread can also do there what would otherwise need another thread.
//
// Within a scope, never wait for something that deferred work must do.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

namespace firn {

class DeferredWork {
 public:
  virtual void RunDeferred() = 0;

 protected:
  ~DeferredWork() = default;
};

class DeferralScope {
 public:
  DeferralScope() : outer_(std::exchange(innermost_, this)) {}
  ~DeferralScope() {
    RunWork();
    innermost_ = outer_;
  }
  DeferralScope(const DeferralScope&) = delete;
  DeferralScope& operator=(const DeferralScope&) = delete;

  // Adds the work to this thread's innermost scope, unless it already waits there. Returns false if
  // there is no scope. A shared_ptr must own the work.
  template <typename Work>
  static bool Defer(Work& work) {
    if (innermost_ == nullptr) {
      return false;
    }
    ++innermost_->requests_;
    if (!innermost_->Contains(work)) {
      innermost_->work_.emplace_back(work.weak_from_this().lock(), &work);
    }
    return true;
  }

  // The calls of Defer that are waiting for RunWork.
  std::size_t requests() const { return requests_; }
  // Runs the work in order, and any that it defers.
  void RunWork() {
    for (std::size_t i = 0; i < work_.size(); ++i) {  // The list may grow.
      std::exchange(work_[i], nullptr)->RunDeferred();
    }
    work_.clear();
    requests_ = 0;
  }

 private:
  bool Contains(const DeferredWork& work) const {
    for (const std::shared_ptr<DeferredWork>& waiting : work_) {
      if (waiting.get() == &work) {
        return true;
      }
    }
    return false;
  }

  static constinit inline thread_local DeferralScope* innermost_ = nullptr;
  DeferralScope* const outer_;
  std::vector<std::shared_ptr<DeferredWork>> work_;
  std::size_t requests_ = 0;
};

}  // namespace firn
