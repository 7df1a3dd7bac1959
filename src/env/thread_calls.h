// SPDX-License-Identifier: Apache-2.0
//
// The system calls for threads and their clocks that differ between platforms (base/platform.h).
// Thread-safe.
#pragma once

#include <chrono>

namespace firn::posix {

// At most 15 characters.
void NameThisThread(const char* name);
// Threads that this one starts inherit the priority. Failure only affects performance.
void LowerPriorityOfThisThread();

// A monotonic time that also advances while the machine is suspended.
std::chrono::nanoseconds TimeSinceBoot();
// The time since the Unix epoch, accurate to a few milliseconds. On Linux it costs a few loads.
std::chrono::nanoseconds CoarseUnixTime();

}  // namespace firn::posix
