# A project that knows tenure only as installed: dynamically, and statically.
cmake_minimum_required(VERSION 4.4)
project(consumer LANGUAGES C)
set(CMAKE_C_STANDARD 17)
find_package(tenure 0.1 REQUIRED COMPONENTS static)
add_executable(consumer consumer.c)
target_link_libraries(consumer PRIVATE tenure::tenure)
add_executable(consumer_static consumer.c)
target_link_libraries(consumer_static PRIVATE tenure::tenure_static)
