// SPDX-License-Identifier: Apache-2.0
//
// Tells the owner of an archive how archiving has changed. The public Event has one kind for all of
// these.
#pragma once

#include <cstdint>
#include <string>

namespace firn {

struct ArchiveNotice {
  enum class Kind : std::uint8_t { kFailing, kResumed, kGap, kStopped, kNote };

  Kind kind;
  std::string text;  // The public Event has the same text.
};

}  // namespace firn
