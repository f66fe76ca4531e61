// Package cuda is the program that "ddocker doctor --gpus" runs in containers. It loads the driver's libcuda at run time,
// so ddocker is built without CUDA. The agent itself never calls [Run].
package cuda
