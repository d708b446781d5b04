# Written by make record RELEASE=0.5.0.
# This file has only what differs from 0.4.0.
{}
