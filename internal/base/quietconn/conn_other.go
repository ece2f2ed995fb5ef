//go:build !linux

package quietconn

import "net"

func wrap(c net.Conn) net.Conn { return c }
