// SPDX-License-Identifier: Apache-2.0
//
// Lets Ctrl-C interrupt calls that may take seconds or minutes.
#pragma once

#include <chrono>
#include <future>
#include <memory>
#include <system_error>
#include <thread>
#include <type_traits>
#include <utility>

#include "values.h"

namespace firn::python {

// Runs `work`, which returns a Result, on a new thread while this one checks for signals. After a
// KeyboardInterrupt the work continues in the background and its result is dropped, so `work` must
// own everything it uses and hold no Python object.
template <typename Work>
auto Interruptible(Work work) {
  using Outcome = std::invoke_result_t<Work&>;
  constexpr std::chrono::milliseconds kSignalInterval{20};
  const auto task = std::make_shared<std::packaged_task<Outcome()>>(
      // Destroy the captures before publishing the result, so that the caller can immediately
      // reopen what it has closed.
      [given = std::move(work)]() mutable { return Work(std::move(given))(); });
  std::future<Outcome> outcome = task->get_future();
  try {
    std::thread([task] { (*task)(); }).detach();
  } catch (const std::system_error&) {  // Out of threads; run inline.
    WithoutGil([&] { (*task)(); });
  }
  while (WithoutGil([&] { return outcome.wait_for(kSignalInterval); }) !=
         std::future_status::ready) {
    CheckSignals();
  }
  return Value(outcome.get());
}

}  // namespace firn::python
