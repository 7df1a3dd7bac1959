// SPDX-License-Identifier: Apache-2.0
//
// Where systems keep their certificate authorities. A release cannot use the path that its
// libraries were built with, because it runs on every distribution.
#pragma once

#include <array>

namespace firn {

inline constexpr std::array kSystemAuthorityFiles = {
    "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Arch, Alpine
    "/etc/pki/tls/certs/ca-bundle.crt",                   // RHEL, Amazon Linux
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Fedora
    "/etc/ssl/ca-bundle.pem",                             // SUSE
    "/etc/ssl/cert.pem"};

}  // namespace firn
