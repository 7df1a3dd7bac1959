// SPDX-License-Identifier: Apache-2.0
//
// Keeps OpenSSL usable while the program exits.
#pragma once

namespace firn::encryption {

// OpenSSL registers an exit handler at its first use, which is usually after the program's globals
// were constructed. That handler would free OpenSSL's state before a global Database closes, and
// beneath the threads of one that is never closed. Only the first use can decline the handler, so
// this runs when the library is loaded, ahead of the program's initializers. If a shared library
// has used OpenSSL even earlier, the handler is older than those globals, and runs after their
// destructors. Returns false if Firn was built without OpenSSL, or the program does not have it.
bool KeepOpenSslDuringExit();
inline constexpr int kBeforeProgramInitializers = 101;  // For gnu::constructor.

}  // namespace firn::encryption
