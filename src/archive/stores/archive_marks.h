// SPDX-License-Identifier: Apache-2.0
//
// What the archive and its encryption, which is outside libfirn, know about each other.
#pragma once

#include <string_view>

namespace firn {

// A writer puts this object in each proof. An encrypted store then also checks its key objects.
inline constexpr std::string_view kArchiveMarkerObject = "FIRN-ARCHIVE";

// The start of an encrypted object or backup.
inline constexpr std::string_view kEncryptedMagic = "frnenc";

inline constexpr std::string_view kKeyIsNeeded =
    "is encrypted, but no key was given: pass --archive-key-file, or in a program the archive's "
    "key";

}  // namespace firn
