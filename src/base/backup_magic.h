// SPDX-License-Identifier: Apache-2.0
//
// How the files of `firn backup` begin. The library cannot read them, but names them in its errors.
#pragma once

#include <string_view>

namespace firn {

inline constexpr std::string_view kBackupMagic = "FIRNBACK";
// An encrypted object of an archive begins in the same way.
inline constexpr std::string_view kEncryptedMagic = "frnenc";

}  // namespace firn
