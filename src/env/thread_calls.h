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

// Linux often lets a running thread keep its CPU until the next timer tick, up to 4 ms, even at low
// priority. A request passes through several threads, so one in a hundred would wait for that.
// Long computations therefore call OfferCpu between small steps. It acts a few times in a
// millisecond on threads that have called UseShortSlices, and leaves their share of the CPU alone.
void UseShortSlices();
void OfferCpu();

// A monotonic time that also advances while the machine is suspended.
std::chrono::nanoseconds TimeSinceBoot();
// The time since the Unix epoch, accurate to a few milliseconds. On Linux it costs a few loads.
std::chrono::nanoseconds CoarseUnixTime();

}  // namespace firn::posix
