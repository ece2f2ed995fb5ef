// Package packages runs the output of "make packages" with the commands of the manual, in a virtual
// machine with systemd, Docker and Podman. Only "make check-packages" runs these tests.
//
// Each test boots its own copy of the Debian guest that guest/build.sh builds. QEMU emulates the
// processor, so the tests need no KVM. The guest can reach nothing outside itself, and therefore
// uses the stand-ins in guest/root/standins for the base images of containers.
package packages
