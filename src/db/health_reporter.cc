// SPDX-License-Identifier: Apache-2.0
#include "db/health_reporter.h"

#include <string>
#include <utility>

namespace firn {

void HealthReporter::ReportChanges() {
  const auto no_space = uses_.background_error.no_space();
  const bool lacks_space = no_space || uses_.reserve.refuses_puts();
  if (lacks_space != std::exchange(had_no_space_, lacks_space)) {
    const std::string why = no_space
                                ? no_space->context
                                : "the remaining space is reserved for deletes and compactions";
    uses_.events.Report({.kind = lacks_space ? Event::Kind::kNoSpace : Event::Kind::kSpaceAgain,
                         .text = lacks_space ? why : "writes resumed"});
  }
  if (uses_.background_error.stopped() && !std::exchange(had_stopped_, true)) {
    uses_.events.Report({.kind = Event::Kind::kReadOnly,
                         .text = uses_.background_error.CheckWritable().error().context});
  }
  if (setup_.Now() - delays_seen_at_ < std::chrono::seconds(1)) {
    return;
  }
  delays_seen_at_ = setup_.Now();
  const auto report = [this](const Counter& counter, std::uint64_t& seen, const char* cause) {
    const std::uint64_t now = counter.load(std::memory_order_relaxed);
    const std::chrono::nanoseconds waited(now - std::exchange(seen, now));
    if (waited >= std::chrono::milliseconds(100)) {
      uses_.events.Report({.kind = Event::Kind::kHeldUp,
                           .text = "writes stalled " +
                                   std::to_string(waited / std::chrono::milliseconds(1)) +
                                   " ms waiting for " + cause,
                           .took = waited});
    }
  };
  report(uses_.counters.delay_memtables_ns, delays_seen_[0], "flushes");
  report(uses_.counters.delay_level0_ns, delays_seen_[1], "level 0 compactions");
  report(uses_.counters.delay_debt_ns, delays_seen_[2], "compactions of deeper levels");
}

bool HealthReporter::HasUnreportedStalls() const {
  const WriteCounters& counters = uses_.counters;
  return delays_seen_ != std::array{counters.delay_memtables_ns.load(),
                                    counters.delay_level0_ns.load(), counters.delay_debt_ns.load()};
}

// Readers only note damage, because they must not run the user's callback.
void HealthReporter::ReportDamage() {
  if (uses_.tree.damage().empty()) {
    return;
  }
  for (const Error& error : uses_.tree.damage().TakeUnreported(*uses_.tree.version())) {
    uses_.events.Report({.kind = Event::Kind::kDamaged, .text = error.context});
  }
}

}  // namespace firn
