// What conda-forge's librocksdb.a needs besides zstd and the C++ library of Debian 12. rocksdb-prebuilt.sh adds it to
// that archive, which keeps the programs free of shared libraries from the cache. With TRIAL it is a program that tries the result.

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <exception>
// Before GCC 13, this header is what initialises the standard streams.
#include <iostream>
#include <string>

// Released programs can't read such data, so a column family that doesn't name its compression fails in development.
[[noreturn]] static void unsupported_compression() {
    std::fputs("RocksDB was asked for a compression other than zstd, which Holdfast's releases don't have\n", stderr);
    std::abort();
}

#define REFUSE(symbol) \
    extern "C" void symbol() { unsupported_compression(); }
#include "refused.inc"

#if _GLIBCXX_RELEASE < 13
// The two functions that GCC 13 has added to the C++ library, and that code from newer compilers calls.
extern "C" void __cxa_call_terminate(void*) noexcept { std::terminate(); }

// Replaces `old_length` characters at `at` by `text`, which lies in the same string, and moves the `tail` behind them.
extern "C" void _ZNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEE15_M_replace_coldEPcmPKcmm(
    void*, char* at, std::size_t old_length, const char* text, std::size_t new_length, std::size_t tail) {
    const std::string copy(text, new_length);
    std::memmove(at + new_length, at + old_length, tail);
    std::memcpy(at, copy.data(), new_length);
}
#endif

#ifdef TRIAL
#include <rocksdb/c.h>

int main() {
    rocksdb_options_t* options = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_compression(options, rocksdb_no_compression);
    char* error = nullptr;
    rocksdb_t* database = rocksdb_open(options, "database", &error);
    if (!error) rocksdb_put(database, rocksdb_writeoptions_create(), "key", 3, "value", 5, &error);
    if (!error) rocksdb_flush(database, rocksdb_flushoptions_create(), &error);
    if (error) std::cerr << error << '\n';
    std::_Exit(error != nullptr);
}
#endif
