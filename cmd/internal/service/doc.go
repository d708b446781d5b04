// Package service has the flags and the output of the commands that run one service: ostor-ns,
// ostor-os, ostor-s3gw, ostor-agentd and ostor-cfgd. Package daemon starts and stops the services.
package service
